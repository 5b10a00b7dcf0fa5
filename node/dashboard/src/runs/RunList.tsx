import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { useNode } from "../api/node";
import type { Run } from "../api/types";
import { useQuery } from "../api/useQuery";
import { href } from "../router";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";
import { Pager } from "../ui/Pager";
import { RunFacts } from "./RunFacts";

interface Props {
  title: string;
  finished: boolean;
  /** The empty state. */
  children: ComponentChildren;
}

export function RunList({ title, finished, children }: Props) {
  const [offset, setOffset] = useState(0);
  const query = useQuery("runs/recent", { bank: useNode().bank, finished, offset });
  return (
    <Card title={title}>
      <Loaded query={query}>
        {({ runs, total }) => (
          <>
            {total === 0 && children}
            <ul class="rows">
              {runs.map((run) => (
                <RunItem key={run.id} run={run} />
              ))}
            </ul>
            <Pager offset={offset} total={total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function RunItem({ run }: { run: Run }) {
  return (
    <li>
      <a href={href(`runs/${run.id}`)}>{run.task || run.name}</a>
      <p class="meta">
        <RunFacts run={run} />
      </p>
    </li>
  );
}
