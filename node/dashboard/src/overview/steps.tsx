// What the charts over time share: the names of their steps, and the marks of changes.

import type { ChangeMark } from "../api/types";
import { dateTime, plural, shortDate } from "../format";

const DAY_SECONDS = 86_400;

export function stepTime(start: string, stepSeconds: number): string {
  return shortDate(start) + (stepSeconds < DAY_SECONDS ? `, ${start.slice(11, stepSeconds < 60 ? 19 : 16)} UTC` : "");
}

export function describeMark({ at, changes }: ChangeMark): string {
  return `${dateTime(at)}: ${plural(changes, "change")}`;
}

interface Props {
  marks: ChangeMark[];
  trend: { start: string }[];
  stepSeconds: number;
}

export function ChangeMarks({ marks, trend, stepSeconds }: Props) {
  const stepOf = ({ at }: ChangeMark) =>
    Math.floor((Date.parse(at) - Date.parse(trend[0]?.start ?? at)) / (1000 * stepSeconds));
  // A change after the last run stands at the right edge.
  const position = (mark: ChangeMark) => `${100 * Math.min(1, (stepOf(mark) + 0.5) / trend.length)}%`;
  return (
    <>
      {marks.map((mark) => (
        <span key={mark.at} class="mark" title={describeMark(mark)} style={{ left: position(mark) }} />
      ))}
    </>
  );
}
