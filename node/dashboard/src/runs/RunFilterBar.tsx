import { useLayoutEffect, useState } from "preact/hooks";
import { NO_PROJECT } from "../lessons/filters";
import { href } from "../router";
import type { RunFilters } from "./filters";

const OUTCOMES = {
  "": "Any outcome",
  failure: "Failure",
  success: "Success",
  partial: "Partial",
  unknown: "Not graded",
};

export function RunFilterBar({ filters, projects }: { filters: RunFilters; projects: string[] }) {
  const { outcome = "", project = "" } = filters;
  const [text, setText] = useState("");
  useLayoutEffect(() => setText(filters.text ?? ""), [filters.text]);
  const apply = (change: RunFilters) => location.assign(href("runs", { ...filters, text: text.trim(), ...change }));
  const names = [...new Set([...projects, project])].filter((name) => name && name !== NO_PROJECT).sort();
  return (
    <div class="card filters run-filters" role="group" aria-label="Filters">
      <label>
        Outcome
        <select value={outcome} onChange={(event) => apply({ outcome: event.currentTarget.value })}>
          {Object.entries(OUTCOMES).map(([value, label]) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
      </label>
      <label>
        Project
        <select value={project} onChange={(event) => apply({ project: event.currentTarget.value })}>
          <option value="">All projects</option>
          {names.map((name) => (
            <option key={name}>{name}</option>
          ))}
          <option value={NO_PROJECT}>No project</option>
        </select>
      </label>
      <label>
        Contains
        <input
          type="search"
          placeholder="Words, or a run's name"
          value={text}
          onInput={({ currentTarget: { value } }) => {
            setText(value);
            if (!value) apply({ text: "" });
          }}
          onChange={(event) => apply({ text: event.currentTarget.value.trim() })}
        />
      </label>
    </div>
  );
}
