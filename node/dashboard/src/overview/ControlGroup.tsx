import type { ControlComparison, Measure } from "../api/types";
import { number, plural } from "../format";
import { Card } from "../ui/Card";
import { Prose } from "../ui/Prose";

const TONES = { helps: "good", hurts: "bad", mixed: "warn", "no-difference": "info", "too-little-data": "info" };

export function ControlGroup({ comparison }: { comparison: ControlComparison }) {
  const { share, verdict, summary, notes, with_lessons, without_lessons } = comparison;
  const setting = share ? `${number(100 * share)}% of new conversations get no lessons` : "Turned off";
  return (
    <Card title="Control group" aside={<span class="meta">{setting}</span>}>
      <p class={`notice ${TONES[verdict]}`}>
        <Prose text={summary} />
      </p>
      <div class="scroll" role="group" aria-label="Comparison of the groups" tabIndex={0}>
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
    </Card>
  );
}

/** What lessons change in the pass rate. */
export function Gain({ success: { difference, compared_with, compared_without } }: { success: Measure }) {
  const points = (value: number) => `${value < 0 ? "−" : "+"}${Math.abs(100 * value).toFixed(1)}`;
  return (
    <Card title="Gain from lessons" aside={<span class="meta">This site</span>}>
      {difference ? (
        <div>
          <p class="headline">
            <strong class="figure">{points(difference.estimate)}</strong> points of pass rate
          </p>
          <p>
            95% interval: {points(difference.low)} to {points(difference.high)}
            {difference.low <= 0 && difference.high >= 0 && ", so it may be chance"}
          </p>
        </div>
      ) : (
        <p>Too little data: each group needs 30 graded runs.</p>
      )}
      <p class="meta">
        {plural(compared_with, "run")} with lessons, against a random {number(compared_without)} without
      </p>
    </Card>
  );
}

export function ControlGroupOff() {
  return (
    <Card title="Control group" aside={<span class="meta">Off</span>}>
      <p>A trend alone proves nothing, because tasks, models and graders change too.</p>
      <p class="aside">
        To measure whether lessons help, withhold them from a random share of conversations: add{" "}
        <code>control_share = 0.2</code> under <code>[hooks]</code> in the home's <code>folklore.toml</code>, and
        restart the daemon.
      </p>
    </Card>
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
}

function MeasureRow({ label, measure, digits, scale = 1 }: RowProps) {
  const { with_lessons, without_lessons, difference } = measure;
  const mean = (value: number | null) => (value === null ? "–" : (value * scale).toFixed(digits));
  const signed = (value: number) => `${value < 0 ? "−" : "+"}${mean(Math.abs(value))}`;
  return (
    <tr>
      <td>{label}</td>
      <td>{mean(with_lessons)}</td>
      <td>{mean(without_lessons)}</td>
      <td>{difference ? signed(difference.estimate) : "–"}</td>
      <td>{difference ? `${signed(difference.low)} to ${signed(difference.high)}` : "too little data"}</td>
    </tr>
  );
}
