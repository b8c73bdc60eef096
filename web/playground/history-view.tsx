/** Checks and renders files that the user drops or picks. */
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import type { Job } from "../../harness/modes/playground/jobs.ts";
import { Result } from "./result.tsx";

type OnFiles = (files: readonly File[]) => void;

const EXAMPLE = `{"lock":"enter","resource":"orders","host":"web-1","time":"2025-03-01T12:00:00.010Z"}
{"lock":"enter","resource":"orders","host":"web-2","time":"2025-03-01T12:00:05.120Z"}
{"lock":"leave","resource":"orders","host":"web-1","time":"2025-03-01T12:00:08.430Z"}
{"lock":"leave","resource":"orders","host":"web-2","time":"2025-03-01T12:00:09.750Z"}
`;

export function HistoryView({
  job,
  onFiles,
}: {
  readonly job: Job | undefined;
  readonly onFiles: OnFiles;
}): JSX.Element {
  return (
    <>
      <h1>Check your own history</h1>
      <p class="pg-lead">
        Open a <code>history.jsonl</code> from the lab, or your service's lock logs, to check them as{" "}
        <code>redlock-lab check</code> does.
      </p>
      <label class="pg-drop">
        <strong>
          Drop files anywhere on this page, or <u>choose files</u>
        </strong>
        <span class="muted">
          {job && "files" in job
            ? job.files.map(({ name }) => name).join(", ")
            : "Files stay in this tab. They are not part of the link, so a reload forgets them."}
        </span>
        <input
          type="file"
          multiple
          onChange={({ currentTarget }) => {
            onFiles([...(currentTarget.files ?? [])]);
            // Lets the user pick the same file again after editing it.
            currentTarget.value = "";
          }}
        />
      </label>
      {job && <Result job={job} />}
      <section class="card pg-example">
        <h2>What to log</h2>
        <p>Write one line when your code enters the critical section, and one when it leaves.</p>
        <pre>{EXAMPLE}</pre>
        <button type="button" onClick={() => onFiles([new File([EXAMPLE], "example.log")])}>
          Check this example
        </button>
      </section>
    </>
  );
}

/** Accepts files anywhere on the page. Returns whether some are being dragged over it. */
export function useFileDrop(onFiles: OnFiles): boolean {
  const [isDragging, setDragging] = useState(false);
  useLayoutEffect(() => {
    const listening = new AbortController();
    const handle = (event: DragEvent): void => {
      if (event.dataTransfer?.types.includes("Files") !== true) return;
      event.preventDefault();
      setDragging(event.type === "dragover" || event.relatedTarget !== null);
      if (event.type === "drop") onFiles([...event.dataTransfer.files]);
    };
    for (const type of ["dragover", "dragleave", "drop"] as const) {
      addEventListener(type, handle, { signal: listening.signal });
    }
    return () => listening.abort();
  }, [onFiles]);
  return isDragging;
}
