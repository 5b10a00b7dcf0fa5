const TONES = {
  good: ["trusted", "success", "helped", "endorsed", "in-sync", "reachable"],
  info: ["active", "running", "syncing", "taught", "query-only", "pinned"],
  warn: ["disputed", "partial", "held", "behind", "quarantined", "missing"],
  bad: ["withdrawn", "failure", "failed", "hurt", "cut-off", "refused", "split"],
};

/** The CSS class for a state of a lesson, run, job, bank or peer. */
export function tone(state: string): string {
  return Object.entries(TONES).find(([, states]) => states.includes(state))?.[0] ?? "";
}

export function Badge({ state }: { state: string }) {
  return <span class={`badge ${tone(state)}`}>{state.replace("-", " ")}</span>;
}
