import { bankName, useNode } from "../api/node";
import type { Run } from "../api/types";
import { plural, shortNode } from "../format";
import { projectHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";

/** The name in a conversation's `Folklore-Run` header. */
export function gatewayName({ name }: Run): string | undefined {
  return /^hook:gateway:(.+)\.\w+\.\d+$/.exec(name)?.[1];
}

export function OutcomeBadge({ run }: { run: Pick<Run, "outcome"> }) {
  return <Badge state={run.outcome === "unknown" ? "not-graded" : (run.outcome ?? "active")} />;
}

interface Props {
  run: Run;
  project?: string;
  score?: number;
  /** Leaves out that a run is not shared, as most are not. */
  isBrief?: boolean;
}

export function RunFacts({ run, project, score, isBrief }: Props) {
  const bank = bankName(useNode().banks, run.bank);
  return (
    <>
      <OutcomeBadge run={run} />
      {run.control && <Badge state="control-group" />}
      {score !== undefined && <span>score {Number(score.toPrecision(6))}</span>}
      <span>{gatewayName(run) ?? run.agent}</span>
      {run.agent_name && <span>agent {run.agent_name}</span>}
      {run.environment && <span>environment {run.environment}</span>}
      {project && <a href={projectHref(project, run.bank)}>project {project}</a>}
      {run.copy_of && <span>on node {shortNode(run.copy_of)}</span>}
      <span>{plural(run.steps, "step")}</span>
      {run.uncertain > 0 && <span>{plural(run.uncertain, "action")} without a result</span>}
      {run.shared || run.copy_of ? (
        <span>shared with bank {bank}</span>
      ) : (
        !isBrief && <span>stays on this machine</span>
      )}
      {Date.parse(run.touched) ? <Ago time={run.touched} /> : <span>imported</span>}
    </>
  );
}

/** Why a run of a list went wrong. */
export function FeedbackLines({ lines = [] }: { lines?: string[] }) {
  return lines.map((line) => (
    <p key={line} class="reason excerpt">
      {line}
    </p>
  ));
}
