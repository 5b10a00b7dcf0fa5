import { useMemo } from "preact/hooks";
import { type Block, isNumbered, toBlocks } from "./blocks";
import { Prose } from "./Prose";

/** Lists below this depth stay text, so that no lesson can exhaust the stack or the page's width. */
const MAX_DEPTH = 4;

/** Untrusted text as paragraphs, lists and code. Nothing else is interpreted. */
export function RichText({ text }: { text: string }) {
  // Each poll renders the page again, and Preact skips an element that it has seen.
  const blocks = useMemo(() => <Blocks lines={text.split(/\r?\n/)} depth={0} />, [text]);
  return <div class="rich">{blocks}</div>;
}

function Blocks({ lines, depth }: { lines: string[]; depth: number }) {
  const blocks: Block[] = depth < MAX_DEPTH ? toBlocks(lines) : [{ kind: "paragraph", lines }];
  return blocks.map((block, index) => <BlockView key={index} block={block} depth={depth} />);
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
