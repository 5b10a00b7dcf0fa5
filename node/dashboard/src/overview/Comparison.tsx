import type { ControlComparison, CostComparison, Measure } from "../api/types";
import { fixed, number, plural } from "../format";
import { Prose } from "../ui/Prose";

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
            <MeasureRow label={successLabel(comparison.success)} measure={comparison.success} digits={0} scale={100} />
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
  const net = cost.estimated > 0 ? "Net tokens each (estimate)" : "Net tokens each";
  return (
    <>
      <MeasureRow label={net} measure={cost.net_tokens} digits={0} level="total" />
      <tr class="part">
        <td>The writer's</td>
        <td>{fixed(cost.writer_tokens, 0)}</td>
        <td>0</td>
        <td>+{fixed(cost.writer_tokens, 0)}</td>
        <td />
      </tr>
      <MeasureRow label="The agent's" measure={cost.tokens} digits={0} level="part" />
      <MeasureRow label="Cached input" measure={cost.cached_input_tokens} digits={0} level="subpart" />
      <MeasureRow label="Output" measure={cost.output_tokens} digits={0} level="subpart" />
      <MeasureRow label="Turns each" measure={cost.turns} digits={1} />
      <MeasureRow label="Seconds each" measure={cost.seconds} digits={1} />
    </>
  );
}

function successLabel({ compared_with, compared_without }: Measure): string {
  return `Success in % (${plural(compared_with + compared_without, "outcome")})`;
}

interface RowProps {
  label: string;
  measure: Measure;
  digits: number;
  scale?: number;
  /** Its place in the breakdown of the tokens. */
  level?: "total" | "part" | "subpart";
}

function MeasureRow({ label, measure, digits, scale = 1, level }: RowProps) {
  const { with_lessons, without_lessons, difference } = measure;
  const mean = (value: number | null) => (value === null ? "–" : fixed(value * scale, digits));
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
