import { bankName, useNode } from "../api/node";
import type { LessonGroup, PeerLesson, PeerLessons } from "../api/types";
import { useQuery } from "../api/useQuery";
import { number, plural, shortNode } from "../format";
import { RunCounts } from "../lessons/RunsWithLesson";
import { href, lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { PAGE, Pager, useOffset } from "../ui/Pager";
import { Prose } from "../ui/Prose";

/** What this site has got from one member of a bank, and how often its runs have used that. */
export function PeerPage({ node, bank }: { node: string; bank?: string }) {
  const { banks } = useNode();
  const query = useQuery("bank/member", { node, bank });
  const site = query.data?.site;
  const lead = (
    <>
      <span title={node}>node {shortNode(node)}</span>
      {bank && <span>in bank {bankName(banks, bank)}</span>}
      <span>The runs are this site's.</span>
    </>
  );
  return (
    <Page
      title={site?.own ? "What has this site taught?" : `What came from ${site?.name ?? shortNode(node)}?`}
      lead={lead}
      actions={<a href={href("network")}>Back to the network</a>}
    >
      <Loaded query={query}>
        {(taught) => (
          <>
            <div class="groups">
              <Group title="Lessons" group={taught.lessons} />
              <Group title="Routines" group={taught.routines} />
              <Group title="Fixes of mistakes" group={taught.fixes} />
            </div>
            <Listed taught={taught} bank={bank} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Group({ title, group: { current, runs } }: { title: string; group: LessonGroup }) {
  return (
    <Card title={title}>
      <div class="stack tight">
        <p class="headline">
          <strong class="figure">{number(current)}</strong> current
        </p>
        {(current > 0 || runs.given.runs > 0) && (
          <p>
            Added to the prompt of <RunCounts runs={runs.given} />
          </p>
        )}
        {runs.called.runs > 0 && (
          <p>
            Called in <RunCounts runs={runs.called} />
          </p>
        )}
      </div>
    </Card>
  );
}

function Listed({ taught: { listed, partial }, bank }: { taught: PeerLessons; bank?: string }) {
  const [offset, setOffset] = useOffset("offset");
  return (
    <Card title="Most used first">
      {listed.length === 0 ? (
        <Empty title="Nothing so far">A lesson appears here if this member was the first to teach it.</Empty>
      ) : (
        <p class="meta">
          A run may pass or fail for another reason, so these counts do not measure a gain.
          {partial && " They cover only this member's latest lessons."}
        </p>
      )}
      <ul class="rows">
        {listed.slice(offset, offset + PAGE).map((lesson) => (
          <Row key={lesson.id} lesson={lesson} bank={bank} />
        ))}
      </ul>
      <Pager offset={offset} total={listed.length} onChange={setOffset} />
    </Card>
  );
}

function Row({ lesson, bank }: { lesson: PeerLesson; bank?: string }) {
  const { id, title, is_routine, is_current, fixes, arrived, runs } = lesson;
  return (
    <li class="stack tight">
      <p class="actions">
        <a href={lessonHref(id, bank)}>
          <Prose text={title} />
        </a>
        {is_routine && <Badge state="routine" />}
        {!is_current && <Badge state="no longer current" like="held" />}
        {arrived && (
          <span class="aside">
            arrived <Ago time={arrived} />
          </span>
        )}
      </p>
      {fixes.map(({ id: mistake, name, environment }) => (
        <p key={mistake}>
          Fixes{" "}
          <a class="inline" href={href("mistakes", { mistake, environment })}>
            {name}
          </a>
        </p>
      ))}
      <p>
        Added to the prompt of <RunCounts lesson={id} runs={runs.given} />
      </p>
      {is_routine && runs.given.runs > 0 && (
        <p>
          Called in <RunCounts lesson={id} runs={runs.called} use="called" />
          {runs.failed_calls > 0 && (
            <>
              . The call failed in{" "}
              <a class="inline" href={href("runs", { lesson: id, use: "failed" })}>
                {plural(runs.failed_calls, "run")}
              </a>
            </>
          )}
        </p>
      )}
    </li>
  );
}
