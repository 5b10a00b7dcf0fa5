import type { AgentStats, CostPoint, CostTotals } from "../api/types";
import { compact, plural } from "../format";
import { ChangeMarks, describeMark, stepTime } from "./steps";

interface Props {
  agent: AgentStats;
  noun: string;
  sumOf: (totals: CostTotals) => number;
}

/** A round number that is no lower than `value`, and whose half is round too. */
function axisTop(value: number): number {
  const unit = 2 * 10 ** Math.floor(Math.log10(Math.max(value, 2) / 2));
  return unit * Math.ceil(Math.max(value, 2) / unit);
}

/** One quantity of an agent's average run over time. A step without a run has no point. */
export function CostChart({ agent: { trend, step_seconds, playbook_changes }, noun, sumOf }: Props) {
  const mean = (point: CostPoint) => sumOf(point) / point.runs;
  const measured = trend.filter(({ runs }) => runs);
  const top = axisTop(Math.max(0, ...measured.map(mean)));
  const summary = (point: CostPoint) =>
    `${stepTime(point.start, step_seconds)}: ${compact(mean(point))} ${noun.toLowerCase()} on average, in ${plural(point.runs, "run")}`;
  const description = [...measured.map(summary), ...playbook_changes.map(describeMark)];
  const points = trend.flatMap((point, step) => (point.runs ? [`${step + 0.5},${1 - mean(point) / top}`] : []));
  const ticks = [...new Set([trend[0], trend.at(-1)])];
  return (
    <figure class="chart trend cost">
      <figcaption class="meta">
        <span>
          <i class="learned" /> {noun} a run
        </span>
        {playbook_changes.length > 0 && (
          <span>
            <span class="info">▼</span> New version of the playbook
          </span>
        )}
      </figcaption>
      <div class="y-axis" aria-hidden>
        {[top, top / 2, 0].map((value) => (
          <span key={value}>{compact(value)}</span>
        ))}
      </div>
      <div class="plot" role="img" aria-label={description.join("; ")}>
        {trend.map((point) => (
          <div key={point.start} title={point.runs ? summary(point) : undefined} />
        ))}
        <ChangeMarks marks={playbook_changes} trend={trend} stepSeconds={step_seconds} />
        <svg class="line" viewBox={`0 0 ${trend.length} 1`} preserveAspectRatio="none" aria-hidden>
          <polyline points={points.join(" ")} />
          <path d={points.map((point) => `M${point}h0`).join("")} />
        </svg>
      </div>
      <div class="x-axis" aria-hidden>
        {ticks.map((point) => point && <span key={point.start}>{stepTime(point.start, step_seconds)}</span>)}
      </div>
    </figure>
  );
}
