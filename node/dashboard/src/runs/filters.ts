import type { RunOrder, RunQuery } from "../api/types";
import { NO_PROJECT } from "../lessons/filters";
import { href } from "../router";

/** The parameters that leave runs out. */
const FILTERS = [
  "outcome",
  "project",
  "text",
  "feedback",
  "lesson",
  "error",
  "agent",
  "group",
  "turns",
  "tokens",
  "errors",
] as const;

/**
 * The list's parameters as they stand in the URL. A run's page keeps them, to lead to the next run of that list.
 * `line` only names the error, whose tag means nothing to a reader. `use` says what the runs did with `lesson`.
 */
export type RunFilters = Partial<
  Record<(typeof FILTERS)[number] | "order" | "use" | "line" | "active" | "offset" | "active_offset", string>
>;

/** The list with other filters or another order, from its first page. */
export function changedList(filters: RunFilters, change: RunFilters): string {
  return href("runs", { ...filters, offset: null, active_offset: null, ...change });
}

export const ORDERS: Record<RunOrder, string> = {
  latest: "Latest",
  turns: "Most turns",
  tokens: "Most tokens",
  dollars: "Highest cost",
  errors: "Most errors",
  duration: "Longest",
};

/** The daemon validates the values, which come from the URL. */
export function toQuery(filters: RunFilters): RunQuery {
  const { outcome, project, text, active, error, agent, group, order } = filters;
  return {
    finished: !active,
    outcome: outcome as RunQuery["outcome"],
    project: project === NO_PROJECT ? "" : project,
    text,
    feedback: filters.feedback ? "" : undefined,
    lesson: filters.lesson,
    lesson_use: filters.use as RunQuery["lesson_use"],
    error,
    agent,
    control: group ? group === "control" : undefined,
    order: order as RunQuery["order"],
    min_turns: Number(filters.turns ?? 0),
    min_tokens: Number(filters.tokens ?? 0),
    min_errors: Number(filters.errors ?? 0),
  };
}

export function isFiltered(filters: RunFilters): boolean {
  return FILTERS.some((name) => filters[name]);
}
