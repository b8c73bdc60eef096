/** Tells the user what a chaos run is doing, so that a long wait does not look like a hang. */

export interface Wait {
  /** Completes "Still waiting for". */
  readonly what: string;
  readonly limitMs: number;
}

interface OpenWait extends Wait {
  readonly fromMs: number;
  isTold: boolean;
}

const SILENCE_MS = 30_000;
const CHECK_MS = 1000;

export class Progress {
  readonly #print: (sentence: string) => void;
  readonly #forecast: () => string | undefined;
  /** The innermost is last. */
  readonly #waits: OpenWait[] = [];
  #saidMs = performance.now();

  /** @param forecast says how long the run will still take, if that is known. */
  constructor(print: (sentence: string) => void, forecast: () => string | undefined) {
    this.#print = print;
    this.#forecast = forecast;
  }

  /** Prints a sentence. The open waits then count as explained, and get no message of their own. */
  say(sentence: string): void {
    for (const wait of this.#waits) wait.isTold = true;
    this.#saidMs = performance.now();
    this.#print(sentence);
  }

  /** Runs `body`, and names the wait if the run has been silent for long. Of nested waits, the innermost is named. */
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
    const nowMs = performance.now();
    const wait = this.#waits.findLast(({ fromMs }) => nowMs - fromMs >= CHECK_MS);
    if (wait === undefined || wait.isTold || nowMs - this.#saidMs < SILENCE_MS) return;
    if (wait.fromMs + wait.limitMs - nowMs >= CHECK_MS)
      this.say(`Still waiting for ${wait.what}. ${this.#forecast() ?? ""}`.trim());
  }
}
