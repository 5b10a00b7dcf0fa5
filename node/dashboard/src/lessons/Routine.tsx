import type { RoutineRecord } from "../api/types";
import { plural } from "../format";
import { Badge } from "../ui/Badge";
import { Prose } from "../ui/Prose";
import { adviceOnFinding } from "./advice";

interface Props {
  description: string;
  code: string;
  /** Absent for a followed bank's routine. */
  record?: RoutineRecord | null;
}

/** What an agent reads of a routine, how its calls have ended, and the code that runs. */
export function Routine({ description, code, record }: Props) {
  return (
    <>
      <p class="verbatim">{description}</p>
      {record && <RoutineUses record={record} />}
      <details>
        <summary>Code, {plural(code.trimEnd().split("\n").length, "line")}</summary>
        <pre class="code">{code}</pre>
      </details>
    </>
  );
}

export function RoutineUses({ record }: { record: RoutineRecord }) {
  const { summary, state, remedy } = record;
  const advice = remedy && (adviceOnFinding(state) ?? remedy);
  return (
    <p class={keepsFailing(record) ? "notice warn" : "aside"}>
      <Prose text={advice ? `${summary} ${advice}` : summary} />
    </p>
  );
}

/** Shows nothing for a routine that is offered as usual. */
export function FailingBadge({ record }: { record?: RoutineRecord | null }) {
  return record && keepsFailing(record) ? <Badge state={record.state} /> : null;
}

function keepsFailing({ state }: RoutineRecord): boolean {
  return state === "suspended" || state === "retrying";
}
