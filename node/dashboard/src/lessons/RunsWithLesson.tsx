import { may } from "../api/session";
import type { LessonRuns, LessonUse, Run, RunOutcomes } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, plural } from "../format";
import { href } from "../router";
import { type RunFilters, toQuery } from "../runs/filters";
import { RunItem } from "../runs/RunList";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";

const LATEST_RUNS = 3;

/** This site's runs that got a lesson, and the latest that went wrong. */
export function RunsWithLesson({ id, runs, isRoutine }: { id: string; runs: LessonRuns; isRoutine: boolean }) {
  const { given, called, failed_calls, in_other_environments } = runs;
  const used = isRoutine ? called : given;
  const use = isRoutine ? "called" : undefined;
  return (
    <Card title="Its runs" aside={<span class="meta">This site</span>}>
      {given.runs === 0 ? (
        <p class="meta">No finished run at this site is on record with it.</p>
      ) : (
        <Facts
          facts={{
            "Got it": <RunCounts lesson={id} runs={given} />,
            "Called it": isRoutine && <RunCounts lesson={id} runs={called} use="called" />,
            "Call failed": failed_calls > 0 && (
              <a class="inline" href={href("runs", { lesson: id, use: "failed" })}>
                {plural(failed_calls, "run")}
              </a>
            ),
          }}
        />
      )}
      {in_other_environments > 0 && (
        <p>
          <a class="inline" href={href("runs", { lesson: id })}>
            {plural(in_other_environments, "run")} of other environments
          </a>{" "}
          got it, which these counts leave out.
        </p>
      )}
      {failed_calls > 0 && <LatestRuns title="Latest failed calls" filters={{ lesson: id, use: "failed" }} />}
      {used.graded > used.passed && (
        <LatestRuns title="Latest failed runs" filters={{ lesson: id, use, outcome: "failure" }} />
      )}
    </Card>
  );
}

/** Such as "12 runs: 6 passed, 4 failed, 2 not graded". With `lesson`, the counts lead to those runs. */
export function RunCounts({ lesson, runs, use }: { lesson?: string; runs: RunOutcomes; use?: LessonUse }) {
  if (runs.runs === 0) return <>no run</>;
  const linked = (text: string, outcome?: string) =>
    lesson ? (
      <a class="inline" href={href("runs", { lesson, use, outcome })}>
        {text}
      </a>
    ) : (
      text
    );
  const failed = runs.graded - runs.passed;
  const ungraded = runs.runs - runs.graded;
  if (runs.graded === 0) return <span>{linked(plural(runs.runs, "run"))}, not graded</span>;
  return (
    <span>
      {linked(plural(runs.runs, "run"))}: {number(runs.passed)} passed
      {failed > 0 && <>, {linked(`${number(failed)} failed`, "failure")}</>}
      {ungraded > 0 && `, ${number(ungraded)} not graded`}
    </span>
  );
}

function LatestRuns({ title, filters }: { title: string; filters: RunFilters }) {
  const { data: page } = useQuery("runs/recent", toQuery(filters));
  if (!page || page.runs.length === 0) return null;
  return (
    <div class="stack tight">
      <h3 class="minor">{title}</h3>
      <ul class="rows">
        {page.runs.slice(0, LATEST_RUNS).map((run) => (
          <RunItem key={run.id} run={run} filters={filters} feedback={page.feedback?.[run.id]}>
            {filters.use === "failed" && may("write") && <RoutineError run={run} routine={filters.lesson} />}
          </RunItem>
        ))}
      </ul>
    </div>
  );
}

function RoutineError({ run, routine }: { run: Run; routine?: string }) {
  const { data: detail } = useQuery("runs/show", { id: run.id }, { live: false });
  if (!detail) return null;
  const error = detail.routine_steps.findLast((step) => step.routine === routine && step.error)?.error;
  if (!error) return <p class="aside">Its script went on, so the run's steps do not have the error.</p>;
  return (
    <p class="notice bad spaced">
      <samp>{error}</samp>
    </p>
  );
}
