/** A titled table that scrolls sideways on narrow screens. */
import type { VNode } from "preact";
import type { TableView } from "../../harness/report/html/page.ts";
import { withCode } from "../shared/run.tsx";

export function Table({ title, note, head, rows, runIds, footnotes }: TableView): VNode {
  const isProse = rows.some((row) => row.some(({ length }) => length > 40));
  return (
    <section class="card">
      <h2>{title}</h2>
      {note !== "" && <p class="muted">{note}</p>}
      <div class="scrolls">
        <table class={isProse ? "prose" : ""}>
          <thead>
            <tr>
              {head.map((text) => (
                <th scope="col">{text}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(([name, ...cells], line) => (
              <tr>
                <th scope="row">{name}</th>
                {cells.map((text, index) => (
                  <td data-label={head[index + 1]}>
                    <Cell text={text} runId={runIds?.[line]?.[index + 1]} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {footnotes && (
        <ul class="table-notes">
          {footnotes.map((text) => (
            <li>{withCode(text)}</li>
          ))}
        </ul>
      )}
    </section>
  );
}

export function Cell({ text, runId }: { readonly text: string; readonly runId: string | undefined }): VNode {
  return runId === undefined ? <>{withCode(text)}</> : <a href={`#${runId}`}>{text}</a>;
}
