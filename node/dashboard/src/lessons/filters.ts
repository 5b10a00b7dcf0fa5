import type { LessonQuery } from "../api/types";

const DAY_MS = 86_400_000;
/** The value of the `project` parameter for lessons without one. No project's name has capitals. */
export const NO_PROJECT = "None";
/** The value of the `kind` parameter for routines, which the daemon counts among the procedures. */
export const ROUTINE = "routine";

/** The list's parameters as they stand in the URL. A missing one does not filter. */
export type Filters = Partial<
  Record<"kind" | "project" | "author" | "state" | "days" | "text" | "sort" | "window" | "offset", string>
>;

/** The daemon validates the values, which come from the URL. */
export function toQuery({
  kind,
  project,
  author,
  state,
  days,
  text,
  sort,
  window,
}: Filters): LessonQuery & { window: number } {
  // From midnight, so that the request stays the same between polls.
  const since = new Date().setHours(0, 0, 0, 0) - (Number(days) - 1) * DAY_MS;
  return {
    kind: kind === ROUTINE ? undefined : (kind as LessonQuery["kind"]),
    routines: kind === ROUTINE,
    project: project === NO_PROJECT ? "" : project,
    author,
    state: state === "held" || state === "suspended" ? undefined : (state as LessonQuery["state"]),
    held: state ? state === "held" : undefined,
    suspended: state && state !== "held" ? state === "suspended" : undefined,
    since: since > 0 ? new Date(since).toISOString() : undefined,
    text,
    sort: sort as LessonQuery["sort"],
    window: Number(window) || 0,
  };
}

export function isFiltered({ kind, project, author, state, days, text }: Filters): boolean {
  return [kind, project, author, state, days, text].some(Boolean);
}
