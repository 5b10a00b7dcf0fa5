import { useState } from "preact/hooks";
import type { Span } from "../api/types";
import { isChanged, nearChanges, toRows } from "./diffRows";
import { RichText } from "./RichText";

/** A longer comparison starts with only the lines around its changes. */
const MAX_UNFOLDED_ROWS = 20;
const ELEMENTS = { same: "span", removed: "del", added: "ins" } as const;

interface Props {
  words: Span[];
  labels?: [before: string, after: string];
  /** Keeps backticks and hyphens, for a text in which every character counts. */
  verbatim?: boolean;
}

/** A change of a lesson's text. A text that was added, removed or kept as a whole is shown once. */
export function ChangedWords({ words, labels, isCode }: Omit<Props, "verbatim"> & { isCode?: boolean }) {
  const [first, ...rest] = words;
  if (!first) return null;
  if (rest.length > 0) {
    const comparison = <SideBySide words={words} labels={labels} verbatim={isCode} />;
    return isCode ? <div class="of-code">{comparison}</div> : comparison;
  }
  return (
    <div class={`whole ${first.op}`}>
      {isCode ? <pre class="code">{first.text}</pre> : <RichText text={first.text} />}
    </div>
  );
}

/** Two texts with their differences marked. In a narrow place, each changed line stands above its counterpart. */
export function SideBySide({ words, labels = ["Before", "After"], verbatim = false }: Props) {
  const [showsAll, setShowsAll] = useState(false);
  const all = toRows(words);
  const rows = showsAll || all.length <= MAX_UNFOLDED_ROWS || !isChanged(words) ? all : nearChanges(all);
  return (
    <div class="diff">
      <div class="changed labels">
        <p class="before">{labels[0]}</p>
        <p class="after">{labels[1]}</p>
      </div>
      {rows.map((row, index) =>
        row ? (
          <div key={index} class={isChanged(row) ? "changed" : "unchanged"}>
            <p class="before">
              <Words spans={row.filter(({ op }) => op !== "added")} verbatim={verbatim} />
            </p>
            <p class="after">
              <Words spans={row.filter(({ op }) => op !== "removed")} verbatim={verbatim} />
            </p>
          </div>
        ) : (
          <button key={index} type="button" class="link" onClick={() => setShowsAll(true)}>
            Show unchanged lines
          </button>
        ),
      )}
    </div>
  );
}

/** One side of a row. A code span may begin in one piece and end in another. */
function Words({ spans, verbatim }: { spans: Span[]; verbatim: boolean }) {
  const line = spans.map(({ text }) => text).join("");
  const hasPairedBackticks = line.split("`").length % 2 === 1;
  let isCode = false;
  return spans.map(({ op, text }, index) => {
    const Element = ELEMENTS[op];
    // A list's hyphen would look like the sign of a removed line.
    const shown = verbatim ? text : text.replace(index === 0 ? /(^|\n)- /g : /(\n)- /g, "$1• ");
    const parts = hasPairedBackticks && !verbatim ? shown.split("`") : [shown];
    const content = parts.map((part, at) => {
      if (at > 0) isCode = !isCode;
      return isCode ? <samp key={at}>{part}</samp> : part;
    });
    return <Element key={index}>{content}</Element>;
  });
}
