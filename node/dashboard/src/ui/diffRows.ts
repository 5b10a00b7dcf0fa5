import type { Span } from "../api/types";

/** Unchanged lines that stay visible on each side of a change. */
const CONTEXT = 3;

/** Splits a comparison at the line breaks that both texts have, so that the two sides stay level. */
export function toRows(diff: Span[]): Span[][] {
  const rows: Span[][] = [[]];
  for (const { op, text } of diff) {
    const lines = op === "same" ? text.split("\n") : [text];
    for (const [index, line] of lines.entries()) {
      if (index > 0 || (op === "same" && hasOnlyWholeLines(rows.at(-1) ?? []))) rows.push([]);
      if (line) rows.at(-1)?.push({ op, text: line });
    }
  }
  return rows;
}

function hasOnlyWholeLines(row: Span[]): boolean {
  return row.length > 0 && row.every(({ text }) => text.endsWith("\n"));
}

export function isChanged(row: Span[]): boolean {
  return row.some(({ op }) => op !== "same");
}

/** Replaces each stretch of rows that are far from any change with one null. */
export function nearChanges(rows: Span[][]): (Span[] | null)[] {
  const isNear = rows.map((_, at) => rows.slice(Math.max(0, at - CONTEXT), at + CONTEXT + 1).some(isChanged));
  return rows.flatMap((row, at) => {
    if (isNear[at]) return [row];
    return at === 0 || isNear[at - 1] ? [null] : [];
  });
}
