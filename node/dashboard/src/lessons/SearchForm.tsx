import { useLayoutEffect, useState } from "preact/hooks";
import { reloadQueries } from "../api/client";
import { KINDS } from "../api/types";
import { ROUTINE } from "./filters";

interface Props {
  query: string;
  kind?: string;
  onSearch: (query: string, kind?: string) => void;
}

export function SearchForm({ query, kind, onSearch }: Props) {
  const [text, setText] = useState(query);
  useLayoutEffect(() => setText(query), [query]);
  const submit = (event: Event) => {
    event.preventDefault();
    if (text.trim() === query) reloadQueries();
    else onSearch(text.trim(), kind);
  };
  // A text area keeps the line breaks of pasted output, which error matching needs.
  return (
    <form class="search" role="search" onSubmit={submit}>
      <textarea
        aria-label="Task or error"
        placeholder="Describe a task, or paste an error"
        enterkeyhint="search"
        rows={Math.min(6, text.split("\n").length)}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={(event) => event.key === "Enter" && !event.shiftKey && !event.isComposing && submit(event)}
      />
      <select
        aria-label="Filter by kind"
        value={kind ?? ""}
        onChange={(event) => onSearch(text.trim(), event.currentTarget.value)}
      >
        <option value="">All kinds</option>
        {[...KINDS, ROUTINE].map((it) => (
          <option key={it}>{it}</option>
        ))}
      </select>
      <button class="primary">Search</button>
    </form>
  );
}
