/** A part of a lesson's text. Links, images and HTML have no block, so they stay text. */
export type Block = { kind: "paragraph" | "code"; lines: string[] } | { kind: "list"; items: Item[] };

export interface Item {
  /** The author's own number, because rules refer to each other by it. Absent for a bullet. */
  number?: number;
  lines: string[];
}

/** A fence is not shown, so it has room only for the name of a language. */
const FENCE = /^\s*```\w{0,10}\s*$/;
const ITEM = /^ ?(?:[-*•]|(\d{1,4})[.)]) +(?=\S)/;
const INDENTED = /^( {2}|\t)/;

/** Splits lines into blocks. An item keeps its indented lines, which can hold further blocks. */
export function toBlocks(lines: string[]): Block[] {
  const blocks: Block[] = [];
  const rest = [...lines];
  for (let line = rest.shift(); line !== undefined; line = rest.shift()) {
    const marker = ITEM.exec(line);
    if (FENCE.test(line)) {
      blocks.push({ kind: "code", lines: takeWhile(rest, (next) => !FENCE.test(next)) });
      rest.shift();
    } else if (marker) {
      const nested = dedent(takeWhile(rest, (next) => INDENTED.test(next)));
      const number = marker[1] ? Number(marker[1]) : undefined;
      addItem(blocks, { number, lines: [line.slice(marker[0].length), ...nested] });
    } else if (line.trim()) {
      blocks.push({ kind: "paragraph", lines: [line, ...takeWhile(rest, continuesParagraph)] });
    }
  }
  return blocks;
}

export function isNumbered(items: Item[]): boolean {
  return items[0]?.number !== undefined;
}

function addItem(blocks: Block[], item: Item): void {
  const last = blocks.at(-1);
  if (last?.kind === "list" && isNumbered(last.items) === isNumbered([item])) last.items.push(item);
  else blocks.push({ kind: "list", items: [item] });
}

function continuesParagraph(line: string): boolean {
  return line.trim() !== "" && !FENCE.test(line) && !ITEM.test(line);
}

/** Removes and returns the first lines, as long as they match. */
function takeWhile(lines: string[], matches: (line: string) => boolean): string[] {
  const end = lines.findIndex((line) => !matches(line));
  return lines.splice(0, end < 0 ? lines.length : end);
}

function dedent(lines: string[]): string[] {
  const indent = Math.min(...lines.map((line) => line.length - line.trimStart().length));
  return lines.map((line) => line.slice(indent));
}
