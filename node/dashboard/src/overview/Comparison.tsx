import type { ControlComparison, CostComparison, Measure } from "../api/types";
import { fixed, number, plural } from "../format";
import { Prose } from "../ui/Prose";
import { dollars } from "./dollars";

const TONES = { helps: "good", hurts: "bad", mixed: "warn", "no-difference": "info", "too-little-data": "info" };

/** A verdict with the figures behind it. */
export function Comparison({ comparison, label }: { comparison: ControlComparison; label: string }) {
  const { verdict, summary, notes, with_lessons, without_lessons, cost } = comparison;
  return (
    <>
      <p class={`notice ${TONES[verdict]}`}>
        <Prose text={summary} />
      </p>
      <div class="scroll" role="group" aria-label={label} tabIndex={0}>
        <table class="comparison">
          <thead>
            <tr>
              <th>Measure</th>
              <th>With lessons</th>
              <th>Without</th>
              <th>Difference</th>
              <th>95% interval</th>
            </tr>
          </thead>
          <tbody>
            <tr>
              <td>Ended conversations</td>
              <td>{number(with_lessons.conversations)}</td>
              <td>{number(without_lessons.conversations)}</td>
              <td />
              <td />
            </tr>
            {cost && cost.tokens.with_lessons !== null && <CostRows cost={cost} />}
            <MeasureRow label="Repeated errors each" measure={comparison.repeated_errors} digits={2} />
            <MeasureRow label="Steps each" measure={comparison.steps} digits={1} />
            <MeasureRow label={successLabel(comparison)} measure={comparison.success} scale={100} />
          </tbody>
        </table>
      </div>
      {notes.length > 0 && (
        <p class="meta">
          <span>
            <Prose text={notes.join(" ")} />
          </span>
        </p>
      )}
    </>
  );
}

function CostRows({ cost }: { cost: CostComparison }) {
  const remark = cost.estimated > 0 ? " (estimate)" : "";
  return (
    <>
      {cost.net_dollars ? (
        <MeasureRow label={`Net cost each${remark}`} measure={cost.net_dollars} format={dollars} level="total" />
      ) : (
        <MeasureRow label={`Weighted tokens each${remark}`} measure={cost.weighted_tokens} level="total" />
      )}
      <MeasureRow label={`Net tokens each${remark}`} measure={cost.net_tokens} />
      <tr class="part">
        <td>Learning model</td>
        <td>{fixed(cost.writer_tokens, 0)}</td>
        <td>0</td>
        <td>+{fixed(cost.writer_tokens, 0)}</td>
        <td />
      </tr>
      <MeasureRow label="Agent" measure={cost.tokens} level="part" />
      <MeasureRow label="Cached input" measure={cost.cached_input_tokens} level="subpart" />
      <MeasureRow label="Cache writes" measure={cost.cache_write_tokens} level="subpart" />
      <MeasureRow label="Output" measure={cost.output_tokens} level="subpart" />
      <MeasureRow label="Turns each" measure={cost.turns} digits={1} />
      <MeasureRow label="Tool calls each" measure={cost.tool_calls} digits={1} />
      <MeasureRow label="Seconds each" measure={cost.seconds} digits={1} />
    </>
  );
}

function successLabel({ with_lessons, without_lessons }: ControlComparison): string {
  return `Success in % (${plural((with_lessons.graded ?? 0) + (without_lessons.graded ?? 0), "outcome")})`;
}

interface RowProps {
  label: string;
  measure: Measure | undefined;
  digits?: number;
  scale?: number;
  /** Writes an amount, in place of `digits`. */
  format?: (value: number) => string;
  /** Its place in the breakdown of the tokens. */
  level?: "total" | "part" | "subpart";
}

function MeasureRow({
  label,
  measure,
  digits = 0,
  scale = 1,
  format = (value) => fixed(value, digits),
  level,
}: RowProps) {
  if (!measure) return null;
  const { with_lessons, without_lessons, difference } = measure;
  const mean = (value: number | null) => (value === null ? "–" : format(value * scale));
  const signed = (value: number) => `${value < 0 ? "−" : "+"}${mean(Math.abs(value))}`;
  return (
    <tr class={level}>
      <td>{label}</td>
      <td>{mean(with_lessons)}</td>
      <td>{mean(without_lessons)}</td>
      <td>{difference ? signed(difference.estimate) : "–"}</td>
      <td>{difference ? `${signed(difference.low)} to ${signed(difference.high)}` : "too little data"}</td>
    </tr>
  );
}
