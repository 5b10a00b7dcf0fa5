import { useNode } from "../api/node";
import { useQuery } from "../api/useQuery";
import { href } from "../router";
import { useShortcuts } from "../ui/useShortcuts";
import { type RunFilters, toQuery } from "./filters";

/** Leads to the neighbours of a run in the list from which it was opened. */
export function RunNavigation({ id, filters }: { id: string; filters: RunFilters }) {
  const { data } = useQuery("runs/recent", { ...toQuery(filters), bank: useNode().bank, around: id }, { live: false });
  const open = (run?: string | null) => run && location.assign(href(`runs/${run}`, filters));
  useShortcuts({ j: () => open(data?.next), k: () => open(data?.previous) });
  return (
    <div class="actions">
      <a class="back" href={href("runs", { ...filters, active: null })}>
        Back to the list
      </a>
      <button disabled={!data?.previous} aria-keyshortcuts="k" onClick={() => open(data?.previous)}>
        Previous run <kbd aria-hidden>k</kbd>
      </button>
      <button disabled={!data?.next} aria-keyshortcuts="j" onClick={() => open(data?.next)}>
        Next run <kbd aria-hidden>j</kbd>
      </button>
    </div>
  );
}
