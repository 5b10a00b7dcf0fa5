import { useState } from "preact/hooks";

const MAX_LINES = 8;
const MAX_CHARS = 600;

/** Verbatim text. A long one shows only its start until the reader asks for the rest. */
export function LongText({ text }: { text: string }) {
  const [showsAll, setShowsAll] = useState(false);
  const isLong = text.length > MAX_CHARS || text.split("\n").length > MAX_LINES;
  return (
    <div>
      <p class={isLong && !showsAll ? "verbatim excerpt long" : "verbatim"}>{text}</p>
      {isLong && (
        <button class="link" aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? "Show less" : "Show all"}
        </button>
      )}
    </div>
  );
}
