const TONES = {
  good: ["trusted", "success", "helped", "endorsed", "in-sync", "reachable", "helps", "current"],
  info: ["active", "running", "syncing", "taught", "query-only", "pinned", "merged", "restored", "control-group"],
  warn: [
    "disputed",
    "partial",
    "held",
    "behind",
    "quarantined",
    "missing",
    "declined",
    "contested",
    "worse",
    "retrying",
  ],
  bad: ["withdrawn", "failure", "failed", "hurt", "cut-off", "refused", "split", "hurts", "removed", "suspended"],
};

/** The manual's terms for the states that the API calls otherwise. */
const TERMS = new Map([
  ["held", "pending review"],
  ["stopped", "disabled"],
  ["suspended", "disabled"],
]);

/** The CSS class for a state of a lesson, run, job, bank or peer. */
export function tone(state: string): string {
  return Object.entries(TONES).find(([, states]) => states.includes(state))?.[0] ?? "";
}

interface Props {
  state: string;
  /** The state whose colour it takes. */
  like?: string;
  /** Keeps the hyphens of a name. */
  verbatim?: boolean;
}

export function Badge({ state, like = state, verbatim }: Props) {
  return <span class={`badge ${tone(like)}`}>{verbatim ? state : (TERMS.get(state) ?? state.replace("-", " "))}</span>;
}
