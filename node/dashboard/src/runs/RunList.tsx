import type { ComponentChildren } from "preact";
import { useNode } from "../api/node";
import type { Run, RunCost } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural } from "../format";
import { href } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Pager, useOffset } from "../ui/Pager";
import { EstimateNote, tokenCount, totalTokens } from "./cost";
import { isFiltered, type RunFilters, toQuery } from "./filters";
import { FeedbackLines, RunFacts } from "./RunFacts";
import { RunTable } from "./RunTable";

/** One page of the runs that pass `filters`. */
export function useRunList(filters: RunFilters) {
  const [offset, setOffset] = useOffset(filters.active ? "active_offset" : "offset");
  const query = useQuery("runs/recent", { ...toQuery(filters), bank: useNode().bank, offset });
  return { filters, query, offset, setOffset };
}

interface Props {
  title: string;
  list: ReturnType<typeof useRunList>;
  /** The empty state. */
  children: ComponentChildren;
}

export function RunList({ title, list: { filters, query, offset, setOffset }, children }: Props) {
  const count = query.data && (
    <span class="meta">
      {plural(query.data.total, "run")}
      {query.data.partial && " so far, searching…"}
    </span>
  );
  const empty = isFiltered(filters) ? <Empty title="No run matches">Change or clear the filters.</Empty> : children;
  return (
    <Card title={title} aside={count}>
      <Loaded query={query}>
        {(page) => (
          <>
            {page.total === 0 && !page.partial && empty}
            {filters.active ? (
              <ul class="rows">
                {page.runs.map((run) => (
                  <RunItem
                    key={run.id}
                    run={run}
                    filters={filters}
                    cost={page.costs?.[run.id]}
                    feedback={page.feedback?.[run.id]}
                  />
                ))}
              </ul>
            ) : (
              page.runs.length > 0 && <RunTable page={page} filters={filters} />
            )}
            {Object.values(page.costs ?? {}).some((cost) => cost.estimated) && <EstimateNote />}
            <Pager offset={offset} total={page.total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

interface ItemProps {
  run: Run;
  filters?: RunFilters;
  cost?: RunCost;
  feedback?: string[];
  children?: ComponentChildren;
}

export function RunItem({ run, filters, cost, feedback, children }: ItemProps) {
  return (
    <li>
      <a href={href(`runs/${run.id}`, filters)}>{run.task || run.name}</a>
      <p class="meta">
        <RunFacts run={run} />
      </p>
      {cost && (
        <p class="meta">
          <span>{plural(cost.turns, "turn")}</span>
          <span>{tokenCount(totalTokens(cost), cost)} tokens</span>
          {cost.errors > 0 && <span class="bad">{plural(cost.errors, "error")}</span>}
        </p>
      )}
      <FeedbackLines lines={feedback} />
      {children}
    </li>
  );
}
