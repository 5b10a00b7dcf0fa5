import type { RunQuery } from "../api/types";
import { NO_PROJECT } from "../lessons/filters";

/** The list's parameters as they stand in the URL. A run's page keeps them, to lead to the next run of that list. */
export type RunFilters = Partial<Record<"outcome" | "project" | "text" | "active", string>>;

/** The daemon validates the values, which come from the URL. */
export function toQuery({ outcome, project, text, active }: RunFilters): RunQuery {
  return {
    finished: !active,
    outcome: outcome as RunQuery["outcome"],
    project: project === NO_PROJECT ? "" : project,
    text,
  };
}

export function isFiltered({ outcome, project, text }: RunFilters): boolean {
  return [outcome, project, text].some(Boolean);
}
