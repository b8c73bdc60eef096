/** The user's code has tried to reach servers that the user has not named. The lab asks whether it may. */
import { StoppedCodeError } from "./errors.ts";
import { listText } from "./list-text.ts";

export const ADAPTER_SUBJECT = "The adapter";
/** Keeps the message readable if the code scans addresses. */
const ADDRESSES_MAX = 20;

interface Attempt {
  /** Names the code at the start of a sentence, as in "The adapter". */
  readonly subject: string;
  /** How that code finds the lab's Redis for data. */
  readonly dataName: string;
  /** Each is `host:port` or a Unix socket. */
  readonly addresses: readonly string[];
}

/** Its message is for the kits. The command line prints `problem`, and then a command or its flags. */
export class UnnamedServerError extends StoppedCodeError implements Attempt {
  readonly subject: string;
  readonly dataName: string;
  readonly addresses: readonly string[];
  /** Ends in the middle of a sentence, which the remedy completes. */
  readonly problem: string;

  constructor({ subject, dataName, addresses: given }: Attempt) {
    const addresses = [...new Set(given)];
    const problem = problemText({ subject, dataName, addresses });
    super(
      `${problem}, add ${listText(addresses.map((one) => JSON.stringify(one)))} to the option allowServers.`,
    );
    this.subject = subject;
    this.dataName = dataName;
    this.addresses = addresses;
    this.problem = problem;
  }

  /** The same attempt, with these addresses. */
  at(addresses: readonly string[]): UnnamedServerError {
    return new UnnamedServerError({ subject: this.subject, dataName: this.dataName, addresses });
  }

  /** The same attempt, with the addresses of a later error too. */
  and(later: Error): UnnamedServerError {
    const more = later instanceof UnnamedServerError ? later.addresses : [];
    return this.at([...new Set([...this.addresses, ...more])].slice(0, ADDRESSES_MAX));
  }
}

const REMOTE_IP_ADDRESS = /^(?!127\.|0\.0\.0\.0|\[::1?\])([\d.]+|\[.*\]):\d+$/;

function problemText({ subject, dataName, addresses }: Attempt): string {
  const servers = addresses.length === 1 ? "that server" : "those servers";
  const hostAdvice = "If a server's IP address can change, allow its host name instead.";
  // An allowed server may be a Redis, so the lab would refuse an adapter's lock there in the next run.
  const store = subject === ADAPTER_SUBJECT ? addresses.find((address) => /:\d+$/.test(address)) : undefined;
  const storeAdvice = `If the lock is in another store than Redis, export that store's URL, as in DATABASE_URL=postgres://${store}. That also allows it.`;
  return [
    `${subject} tried to connect to ${listText(addresses)}. You have not allowed ${servers}, so the lab sent nothing there and ended the run.`,
    `For Redis, use the lab's servers: REDIS_URL for the lock, and ${dataName} for other data.`,
    ...(store === undefined ? [] : [storeAdvice]),
    ...(addresses.some((address) => REMOTE_IP_ADDRESS.test(address)) ? [hostAdvice] : []),
    `To let your code reach ${servers} and change the data there`,
  ].join("\n");
}
