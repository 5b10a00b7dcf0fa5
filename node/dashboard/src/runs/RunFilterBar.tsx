import { useLayoutEffect, useState } from "preact/hooks";
import { NO_PROJECT } from "../lessons/filters";
import { changedList, ORDERS, type RunFilters } from "./filters";
import { LessonLink } from "./RunLessons";

const OUTCOMES = {
  "": "Any",
  failure: "Failure",
  success: "Success",
  partial: "Partial",
  unknown: "Not graded",
};

const USES: Record<string, string> = {
  called: "Only the finished runs that called",
  failed: "Only the finished runs with a failed call of",
};

const MINIMUMS = { turns: "Min. turns", tokens: "Min. tokens", errors: "Min. errors" };

interface Props {
  filters: RunFilters;
  projects: string[];
  /** Whether any listed run is in the control group. */
  hasControl: boolean;
}

export function RunFilterBar({ filters, projects, hasControl }: Props) {
  const { outcome = "", project = "" } = filters;
  const [text, setText] = useState("");
  useLayoutEffect(() => setText(filters.text ?? ""), [filters.text]);
  const apply = (change: RunFilters) => location.assign(changedList(filters, { text: text.trim(), ...change }));
  const names = [...new Set([...projects, project])].filter((name) => name && name !== NO_PROJECT).sort();
  return (
    <div class="card filters run-filters" role="group" aria-label="Filters">
      <label class="words">
        Contains
        <input
          type="search"
          placeholder="Words, feedback or an agent"
          value={text}
          onInput={({ currentTarget: { value } }) => {
            setText(value);
            if (!value) apply({ text: "" });
          }}
          onChange={(event) => apply({ text: event.currentTarget.value.trim() })}
        />
      </label>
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
        Feedback
        <select value={filters.feedback ?? ""} onChange={(event) => apply({ feedback: event.currentTarget.value })}>
          <option value="">Any</option>
          <option value="any">Found at fault</option>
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
      {(["turns", "tokens", "errors"] as const).map((name) => (
        <Minimum
          key={name}
          label={MINIMUMS[name]}
          value={filters[name] ?? ""}
          onChange={(value) => apply({ [name]: value })}
        />
      ))}
      <label>
        Sort by
        <select value={filters.order ?? "latest"} onChange={(event) => apply({ order: event.currentTarget.value })}>
          {Object.entries(ORDERS).map(([value, label]) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
      </label>
      {(hasControl || filters.group) && (
        <p class="notice info heading">
          <span>Runs in the control group get no lessons, so that the Overview can compare the others with them.</span>
          <select
            aria-label="Group"
            value={filters.group ?? ""}
            onChange={(event) => apply({ group: event.currentTarget.value })}
          >
            <option value="">Both groups</option>
            <option value="lessons">With lessons</option>
            <option value="control">Control group</option>
          </select>
        </p>
      )}
      {filters.error && (
        <p class="notice info heading">
          <span>
            Only runs with{" "}
            {filters.line ? (
              <>
                the error <samp>{filters.line}</samp>
              </>
            ) : (
              "one error"
            )}
          </span>
          <button class="link" onClick={() => apply({ error: "", line: "" })}>
            Any error
          </button>
        </p>
      )}
      {filters.lesson && (
        <p class="notice info heading">
          <span>
            {USES[filters.use ?? ""] ?? "Only the finished runs that got"} <LessonLink id={filters.lesson} />
          </span>
          <button class="link" onClick={() => apply({ lesson: "", use: "" })}>
            Any lesson
          </button>
        </p>
      )}
      {filters.agent && (
        <p class="notice info heading">
          <span>Only the runs of one playbook's agent</span>
          <button class="link" onClick={() => apply({ agent: "" })}>
            All agents
          </button>
        </p>
      )}
    </div>
  );
}

function Minimum({ label, value, onChange }: { label: string; value: string; onChange: (value: string) => void }) {
  // Each poll renders the bar again, which must not undo what is being typed.
  const [typed, setTyped] = useState(value);
  useLayoutEffect(() => setTyped(value), [value]);
  return (
    <label>
      {label}
      <input
        type="number"
        min={0}
        max={1e9}
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
        onChange={({ currentTarget }) => currentTarget.reportValidity() && onChange(currentTarget.value)}
      />
    </label>
  );
}
