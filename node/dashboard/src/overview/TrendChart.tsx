import type { ChangeMark, TrendPoint } from "../api/types";
import { number, passRate, plural } from "../format";
import { ChangeMarks, describeMark, stepTime } from "./steps";

/** The bars take this percentage of the chart's height, so that they stay below most of the line. */
const BAR_HEIGHT = 22;

const percent = ({ passed, graded }: TrendPoint) => (100 * passed) / graded;

/** A round percentage that leaves room below the lowest pass rate. */
export function axisBottom(trend: TrendPoint[]): number {
  const lowest = Math.min(100, ...trend.filter(({ graded }) => graded).map(percent));
  return Math.max(0, 20 * Math.floor((lowest - 10) / 20));
}

interface Props {
  trend: TrendPoint[];
  stepSeconds: number;
  /** When the rules changed. */
  marks?: ChangeMark[];
}

export function TrendChart({ trend, stepSeconds, marks = [] }: Props) {
  const bottom = axisBottom(trend);
  const most = Math.max(...trend.map(({ graded }) => graded));
  const time = ({ start }: TrendPoint) => stepTime(start, stepSeconds);
  const summary = (point: TrendPoint) => `${time(point)}: ${passRate(point)} of ${plural(point.graded, "run")}`;
  const description = [...trend.filter(({ graded }) => graded).map(summary), ...marks.map(describeMark)];
  const ticks = [...new Set([trend[0], trend.at(-1)])];
  return (
    <figure class="chart trend">
      <figcaption class="meta">
        <span>
          <i class="helped" /> Pass rate
        </span>
        <span>
          <i class="volume" /> Graded runs (up to {number(most)})
        </span>
        {marks.length > 0 && (
          <span>
            <span class="info">▼</span> Rules changed
          </span>
        )}
      </figcaption>
      <div class="y-axis" aria-hidden>
        {[100, (100 + bottom) / 2, bottom].map((value) => (
          <span key={value}>{value}%</span>
        ))}
      </div>
      <div class="plot" role="img" aria-label={description.join("; ")}>
        {trend.map((point) => (
          <div key={point.start} title={point.graded ? summary(point) : undefined}>
            <i class="volume" style={{ height: `${(BAR_HEIGHT * point.graded) / most}%` }} />
          </div>
        ))}
        <ChangeMarks marks={marks} trend={trend} stepSeconds={stepSeconds} />
        <TrendLine trend={trend} bottom={bottom} />
      </div>
      <div class="x-axis" aria-hidden>
        {ticks.map((point) => point && <span key={point.start}>{time(point)}</span>)}
      </div>
    </figure>
  );
}

/** A step without a graded run has no point. */
export function TrendLine({ trend, bottom }: { trend: TrendPoint[]; bottom: number }) {
  const points = trend.flatMap((point, step) => (point.graded ? [`${step + 0.5},${100 - percent(point)}`] : []));
  return (
    <svg class="line" viewBox={`0 0 ${trend.length} ${100 - bottom}`} preserveAspectRatio="none" aria-hidden>
      <polyline points={points.join(" ")} />
      <path d={points.map((point) => `M${point}h0`).join("")} />
    </svg>
  );
}
