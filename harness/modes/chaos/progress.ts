/** Tells the user what a chaos run is doing, so that a long wait does not look like a hang. */
import { timeText } from "../../model/time-text.ts";

export interface Wait {
  /** Completes "Waiting up to 60 s for". */
  readonly what: string;
  readonly limitMs: number;
}

interface OpenWait extends Wait {
  readonly fromMs: number;
  isTold: boolean;
}

const SILENCE_MS = 4000;
const CHECK_MS = 1000;

export class Progress {
  readonly #print: (sentence: string) => void;
  /** The innermost is last. */
  readonly #waits: OpenWait[] = [];

  constructor(print: (sentence: string) => void) {
    this.#print = print;
  }

  /** Prints a sentence. The open waits then count as explained, and get no message of their own. */
  say(sentence: string): void {
    for (const wait of this.#waits) wait.isTold = true;
    this.#print(sentence);
  }

  /** Runs `body`, and names the wait if it lasts more than a few seconds. Of nested waits, the innermost is named. */
  async during<Value>(wait: Wait, body: () => Promise<Value>): Promise<Value> {
    this.#waits.push({ ...wait, fromMs: performance.now(), isTold: false });
    const timer = setInterval(() => this.#check(), CHECK_MS);
    try {
      return await body();
    } finally {
      clearInterval(timer);
      this.#waits.pop();
    }
  }

  #check(): void {
    const ageOf = ({ fromMs }: OpenWait): number => performance.now() - fromMs;
    const wait = this.#waits.findLast((one) => ageOf(one) >= CHECK_MS);
    if (wait === undefined || wait.isTold || ageOf(wait) < SILENCE_MS) return;
    const leftMs = wait.limitMs - ageOf(wait);
    if (leftMs >= CHECK_MS) this.say(`Waiting up to ${timeText(leftMs)} more for ${wait.what}.`);
  }
}
