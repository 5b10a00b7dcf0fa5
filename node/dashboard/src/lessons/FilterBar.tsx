import type { Author } from "../api/types";
import { authorName } from "../format";
import { type Filters, NO_PROJECT } from "./filters";

type Options = [value: string, label: string][];

const STATES: Options = [
  ["", "Any state"],
  ...named(["trusted", "unproven", "disputed"]),
  ["held", "pending review"],
  ["suspended", "disabled routine"],
];
const PERIODS: Options = [
  ["", "Any time"],
  ["1", "Today"],
  ["7", "Last 7 days"],
  ["30", "Last 30 days"],
];
const ORDERS: Options = [
  ["", "Newest"],
  ["oldest", "Oldest"],
  ["given", "Most used"],
  ["helped", "Most helpful"],
  ["hurt", "Most harmful"],
  ["project", "Project"],
  ["author", "Author"],
];

function named(values: string[]): Options {
  return values.map((value) => [value, value]);
}

interface Props {
  filters: Filters;
  projects: string[];
  authors: Author[];
  onChange: (change: Filters) => void;
}

export function FilterBar({ filters, projects, authors, onChange }: Props) {
  // One person can have several machines, and one machine another name in each bank.
  const people = new Map(authors.map((it) => [it.own ? "me" : (it.name ?? it.node), authorName(it)]));
  const select = (name: keyof Filters, label: string, options: Options) => {
    const value = filters[name] ?? "";
    return (
      <label>
        {label}
        <select value={value} onChange={(event) => onChange({ [name]: event.currentTarget.value })}>
          {[...options, ...named(options.some(([it]) => it === value) ? [] : [value])].map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </label>
    );
  };
  return (
    <div class="filters" role="group" aria-label="Filters">
      {select("project", "Project", [["", "All projects"], ...named(projects), [NO_PROJECT, "No project"]])}
      {select("author", "Author", [["", "Anyone"], ...people])}
      {select("state", "State", STATES)}
      {select("days", "Taught", PERIODS)}
      <label>
        Contains
        <input
          key={filters.text ? "set" : "cleared"}
          type="search"
          defaultValue={filters.text}
          onChange={(event) => onChange({ text: event.currentTarget.value.trim() })}
        />
      </label>
      {select("sort", "Sort by", ORDERS)}
    </div>
  );
}
