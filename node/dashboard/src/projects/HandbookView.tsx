import { useRef } from "preact/hooks";
import type { Handbook } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, passRate, plural } from "../format";
import { ChangeItem, ChangeSummary } from "../history/ChangeItem";
import { RestoreProjectButton } from "../history/RestoreButtons";
import { NO_PROJECT } from "../lessons/filters";
import { TrendChart } from "../overview/TrendChart";
import { href, useParam } from "../router";
import { Card } from "../ui/Card";
import { Loaded } from "../ui/Loaded";
import { Pager, useOffset } from "../ui/Pager";
import { Rules } from "./Rules";

export function HandbookView({ project, bank }: { project: string; bank?: string }) {
  const [offset, setOffset] = useOffset("offset");
  const changes = useRef<HTMLDivElement>(null);
  const [place] = useParam("place");
  const query = useQuery("handbook", { project, bank, offset, place: place || undefined });
  // Several rules push the list of changes off the screen.
  const isLong = query.data && (query.data.rules.length > 1 || query.data.places.length > 0);
  const latest = offset === 0 && isLong && query.data?.changes[0];
  const showChanges = () => {
    changes.current?.focus();
    changes.current?.scrollIntoView();
  };
  return (
    <Loaded query={query}>
      {(handbook) => (
        <>
          {handbook.partial && (
            <p class="notice warn">Older rules may be missing: the bank is very large, or this site only queries it.</p>
          )}
          <div class="columns handbook">
            <Rules handbook={handbook} />
            <div class="stack">
              <PassRate handbook={handbook} />
              {latest && (
                <Card
                  title="Last change"
                  aside={
                    <button class="link" onClick={showChanges}>
                      See what changed
                    </button>
                  }
                >
                  <ChangeSummary change={latest} bank={handbook.bank} />
                </Card>
              )}
            </div>
          </div>
          <div ref={changes} tabIndex={-1}>
            <Changes handbook={handbook} offset={offset} onPage={setOffset} />
          </div>
        </>
      )}
    </Loaded>
  );
}

function PassRate({ handbook: { project, grades, marks, total_changes } }: { handbook: Handbook }) {
  const failed = grades.graded - grades.passed;
  const lastStep = Date.parse(grades.trend.at(-1)?.start ?? "");
  const untested = marks.filter(({ at }) => Date.parse(at) > lastStep).reduce((sum, mark) => sum + mark.changes, 0);
  const failures = href("runs", { outcome: "failure", project: project || NO_PROJECT });
  return (
    <Card title="Pass rate at this site" aside={failed > 0 && <a href={failures}>{plural(failed, "failed run")}</a>}>
      {grades.graded === 0 ? (
        <p class="meta">No run of this project was graded here. Each site plots its own runs.</p>
      ) : (
        <>
          <p class="headline">
            <strong class="figure">{passRate(grades)}</strong> {number(grades.passed)} of{" "}
            {plural(grades.graded, "graded run")} passed
          </p>
          <TrendChart trend={grades.trend} stepSeconds={grades.step_seconds} marks={marks} />
          {untested > 0 && (
            <p class="meta">
              These runs came before{" "}
              {untested === total_changes ? "the first rule" : `the last ${plural(untested, "change")}`}, so they do not
              measure the current rules.
            </p>
          )}
        </>
      )}
    </Card>
  );
}

interface ChangesProps {
  handbook: Handbook;
  offset: number;
  onPage: (offset: number) => void;
}

function Changes({ handbook: { project, bank, changes, total_changes }, offset, onPage }: ChangesProps) {
  if (total_changes === 0) return null;
  return (
    <Card title="Changes" aside={<RestoreProjectButton project={project} bank={bank} />}>
      <ol class="timeline">
        {changes.map((change) => (
          <ChangeItem
            key={change.kind + change.id}
            change={change}
            listed={changes}
            bank={bank}
            action={
              change.status !== "waiting" &&
              !change.unapproved && <RestoreProjectButton project={project} bank={bank} before={change.at} />
            }
          />
        ))}
      </ol>
      <Pager offset={offset} total={total_changes} onChange={onPage} />
    </Card>
  );
}
