/** What a CI system shows of a command. junit.ts and github.ts write it, and no mode needs another writer. */
import type { RecordPlace } from "../../evidence/logs/places.ts";

export interface TestCase {
  readonly suite: string;
  readonly className: string;
  readonly name: string;
  readonly durationMs?: number;
  readonly properties: readonly (readonly [name: string, value: string])[];
  /** Absent if the case passed. */
  readonly problem?: Problem | undefined;
  readonly output?: string;
  readonly annotations: readonly Annotation[];
}

/** A violation or a breached limit is a `failure`. A case without a verdict is an `error`. */
export interface Problem {
  readonly kind: "failure" | "error" | "skipped";
  readonly type: string;
  readonly message: string;
  readonly detail?: string;
}

export interface Annotation {
  readonly level: "error" | "warning";
  readonly title: string;
  readonly lines: readonly string[];
  readonly place?: Pick<RecordPlace, "file" | "line"> | undefined;
  /** Only the first annotation of a group is shown, with their number. */
  readonly group?: string;
}
