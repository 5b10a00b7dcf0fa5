import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { useNode } from "../api/node";
import type { Run } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural } from "../format";
import { href } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Pager } from "../ui/Pager";
import { isFiltered, type RunFilters, toQuery } from "./filters";
import { RunFacts } from "./RunFacts";

/** One page of the runs that pass `filters`. Other filters start at the first page. */
export function useRunList(filters: RunFilters) {
  const key = JSON.stringify(filters);
  const [page, setPage] = useState({ key, offset: 0 });
  const offset = page.key === key ? page.offset : 0;
  const query = useQuery("runs/recent", { ...toQuery(filters), bank: useNode().bank, offset });
  return { filters, query, offset, setOffset: (offset: number) => setPage({ key, offset }) };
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
        {({ runs, scores, total, partial }) => (
          <>
            {total === 0 && !partial && empty}
            <ul class="rows">
              {runs.map((run) => (
                <RunItem key={run.id} run={run} filters={filters} score={scores?.[run.id]} />
              ))}
            </ul>
            <Pager offset={offset} total={total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function RunItem({ run, filters, score }: { run: Run; filters?: RunFilters; score?: number }) {
  return (
    <li>
      <a href={href(`runs/${run.id}`, filters)}>{run.task || run.name}</a>
      <p class="meta">
        <RunFacts run={run} score={score} />
      </p>
    </li>
  );
}
