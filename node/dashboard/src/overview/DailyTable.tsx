import type { Day } from "../api/types";
import { number } from "../format";

const COLUMNS = [
  "learned",
  "imported",
  "received",
  "given",
  "helped",
  "hurt",
  "errors",
  "added_tokens",
  "writer_tokens",
] as const;

/** The headings that differ from the API's names. */
const HEADINGS: Partial<Record<(typeof COLUMNS)[number], string>> = {
  given: "added to prompts",
  writer_tokens: "learning tokens",
};

export function DailyTable({ days }: { days: Day[] }) {
  const active = days.filter((day) => COLUMNS.some((column) => day[column])).reverse();
  return (
    <details>
      <summary>Show as a table</summary>
      <div class="scroll" role="group" aria-label="Daily figures" tabIndex={0}>
        <table>
          <thead>
            <tr>
              <th>Date (UTC)</th>
              {COLUMNS.map((column) => (
                <th key={column}>{HEADINGS[column] ?? column.replace("_", " ")}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {active.map((day) => (
              <tr key={day.date}>
                <td>{day.date}</td>
                {COLUMNS.map((column) => (
                  <td key={column}>{number(day[column])}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </details>
  );
}
