import { useState } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import type { RunDetail } from "../api/types";
import { useQuery } from "../api/useQuery";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Loaded } from "../ui/Loaded";
import { LongText } from "../ui/LongText";
import { Page } from "../ui/Page";
import { Answer } from "./Answer";
import { hasUsage } from "./cost";
import { CostCard } from "./CostCard";
import { FeedbackCard } from "./FeedbackCard";
import type { RunFilters } from "./filters";
import { GivenLessons } from "./GivenLessons";
import { GradeForm } from "./GradeForm";
import { gatewayName, OutcomeBadge, RunFacts } from "./RunFacts";
import { OtherLessons, RunLessons } from "./RunLessons";
import { RunNavigation } from "./RunNavigation";
import { RunPrecedents } from "./RunPrecedents";
import { Steps } from "./Steps";

const MAX_TITLE_CHARS = 160;

export function RunPage({ id, filters }: { id: string; filters: RunFilters }) {
  const { banks } = useNode();
  const [offset, setOffset] = useState(0);
  const query = useQuery("runs/show", { id, offset });
  return (
    <Page
      title={query.data ? titleOf(query.data) : "Run"}
      lead={query.data && <RunFacts run={query.data.run} project={query.data.project} />}
      actions={<RunNavigation id={id} filters={filters} />}
    >
      <Loaded query={query}>
        {(detail) => (
          <div class="columns uneven run">
            <div class="stack">
              <Card title="Task" aside={<samp class="meta">{gatewayName(detail.run) ?? detail.run.name}</samp>}>
                <LongText text={detail.run.task || "No prompt was recorded."} />
              </Card>
              <Answer detail={detail} />
              <FeedbackCard detail={detail} />
              {detail.cost?.unanswered && (
                <p class="notice warn">
                  The provider did not answer this run's last call, so it is in no average and no comparison.
                </p>
              )}
              {detail.cost && hasUsage(detail.cost) && <CostCard cost={detail.cost} price={detail.price} />}
              <Steps detail={detail} offset={offset} onPage={setOffset} />
              <GivenLessons detail={detail}>{nothingGiven(detail)}</GivenLessons>
              <OtherLessons title="What was withheld" ids={detail.withheld}>
                These lessons matched the run, but an A/B test withheld them or they are disabled.
              </OtherLessons>
              <RunPrecedents precedents={detail.given_precedents} />
            </div>
            <div class="stack">
              <Grade detail={detail} />
              <RunLessons title="What it taught" ids={detail.lessons} examples={detail.examples}>
                Nothing so far. Its lessons go to bank {bankName(banks, detail.run.bank)}. Those that are pending review
                appear in Review.
              </RunLessons>
              <OtherLessons title="Read alongside" ids={detail.read_for}>
                The learning model read this run when it wrote these rules. They rest on other runs, or a later grade
                took back this one's support.
              </OtherLessons>
            </div>
          </div>
        )}
      </Loaded>
    </Page>
  );
}

/** A task that fits a heading, or else the kind of run. */
function titleOf({ run: { task, name } }: RunDetail): string {
  if (task && task.length <= MAX_TITLE_CHARS && !task.includes("\n")) return task;
  return name.startsWith("hook:") ? "Conversation" : "Run";
}

function nothingGiven({ run, given_precedents }: RunDetail): string {
  if (run.control) return "No lesson, because it is in the control group.";
  return given_precedents.length > 0 ? "No lesson." : "Nothing.";
}

function Grade({ detail }: { detail: RunDetail }) {
  const { run, grade, gradable, comparison } = detail;
  const facts = {
    Score: grade.score?.toString(),
    "Graded by": grade.judged_by,
    "Right answer": !comparison && grade.expected && <LongText text={grade.expected} />,
  };
  return (
    <Card title="Grade" aside={<OutcomeBadge run={run} />}>
      {Object.values(facts).some(Boolean) && <Facts facts={facts} />}
      {gradable ? <GradeForm run={run} /> : <p class="meta">A copy or a saved state cannot be graded.</p>}
    </Card>
  );
}
