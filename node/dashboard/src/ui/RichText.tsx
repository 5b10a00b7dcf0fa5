import { useMemo } from "preact/hooks";
import { type Block, isNumbered, toBlocks } from "./blocks";
import { Prose } from "./Prose";

/** Lists below this depth stay text, so that no lesson can exhaust the stack or the page's width. */
const MAX_DEPTH = 4;

interface Props {
  text: string;
  /** Makes a paragraph of each line, for a text whose lines are separate statements. */
  byLine?: boolean;
}

/** Untrusted text as paragraphs, lists and code. Nothing else is interpreted. */
export function RichText({ text, byLine = false }: Props) {
  // Each poll renders the page again, and Preact skips an element that it has seen.
  const blocks = useMemo(() => <Blocks lines={text.split(/\r?\n/)} depth={0} byLine={byLine} />, [text, byLine]);
  return <div class="rich">{blocks}</div>;
}

function Blocks({ lines, depth, byLine }: { lines: string[]; depth: number; byLine?: boolean }) {
  let blocks: Block[] = depth < MAX_DEPTH ? toBlocks(lines) : [{ kind: "paragraph", lines }];
  if (byLine) blocks = blocks.flatMap(splitParagraph);
  return blocks.map((block, index) => <BlockView key={index} block={block} depth={depth} />);
}

function splitParagraph(block: Block): Block[] {
  return block.kind === "paragraph" ? block.lines.map((line) => ({ kind: "paragraph", lines: [line] })) : [block];
}

function BlockView({ block, depth }: { block: Block; depth: number }) {
  switch (block.kind) {
    case "code":
      return <pre>{block.lines.join("\n")}</pre>;
    case "paragraph":
      return (
        <p class="verbatim">
          <Prose text={block.lines.join("\n")} />
        </p>
      );
    case "list": {
      const List = isNumbered(block.items) ? "ol" : "ul";
      return (
        <List>
          {block.items.map(({ number, lines }, index) => (
            <li key={index} value={number}>
              <Blocks lines={lines} depth={depth + 1} />
            </li>
          ))}
        </List>
      );
    }
  }
}
