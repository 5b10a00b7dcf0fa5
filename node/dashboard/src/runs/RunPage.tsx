import { useState } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import { useQuery } from "../api/useQuery";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { Pager } from "../ui/Pager";
import { RunFacts } from "./RunFacts";
import { RunLessons } from "./RunLessons";
import { StepItem } from "./StepItem";

export function RunPage({ id }: { id: string }) {
  const { banks } = useNode();
  const [offset, setOffset] = useState(0);
  const query = useQuery("runs/show", { id, offset });
  return (
    <Page
      title={query.data?.run.name.startsWith("hook:") ? "Conversation" : "Run"}
      lead={query.data && <RunFacts run={query.data.run} />}
    >
      <Loaded query={query}>
        {({ run, steps, total, given, lessons }) => (
          <>
            <Card title="Task" aside={<samp class="meta">{run.name}</samp>}>
              <p class="verbatim">{run.task || "No prompt was recorded."}</p>
              <p class="meta">Lessons from it go to bank {bankName(banks, run.bank)}.</p>
            </Card>
            {given.length > 0 && <RunLessons title="Lessons given" ids={given} />}
            {lessons.length > 0 && <RunLessons title="Lessons learned" ids={lessons} />}
            <Card
              title="Steps"
              aside={total < run.steps && <span class="meta">Only the latest {total} are shown</span>}
            >
              {total === 0 && <Empty title="No steps">Steps appear here as the agent records them.</Empty>}
              <ol class="rows">
                {steps.map((step) => (
                  <StepItem key={step.n} step={step} />
                ))}
              </ol>
              <Pager offset={offset} total={total} onChange={setOffset} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
