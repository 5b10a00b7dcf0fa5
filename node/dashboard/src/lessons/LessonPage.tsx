import { useState } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import type { Lesson, RoutineRecord } from "../api/types";
import { useQuery } from "../api/useQuery";
import { projectOf } from "../format";
import { Byline } from "../history/Byline";
import { useVersions, Versions } from "../history/Versions";
import { projectHref } from "../router";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { PAGE, Pager } from "../ui/Pager";
import { RichText } from "../ui/RichText";
import { History } from "./History";
import { LessonActions } from "./LessonActions";
import { PartOwner } from "./PartOwner";
import { Reputation } from "./Reputation";
import { FindingBadge, Results } from "./Results";
import { FailingBadge, RoutineUses } from "./Routine";
import { RunsWithLesson } from "./RunsWithLesson";
import { Sources } from "./Sources";
import { TeachResult } from "./TeachResult";
import { splitTriggers } from "./triggers";

export function LessonPage({ id, bank }: { id: string; bank?: string }) {
  const { banks } = useNode();
  const [offset, setOffset] = useState(0);
  const query = useQuery("show", { id, bank, why: true, offset, limit: PAGE });
  const versions = useVersions(id, bank);
  const version = versions.data?.changes.find((it) => it.id === query.data?.lesson.id && it.kind !== "removed");
  const project = query.data && projectOf(query.data.lesson);
  const lead = query.data && (
    <>
      <Badge state={query.data.trail.routine ? "routine" : query.data.lesson.kind} />
      <FailingBadge record={query.data.trail.routine} />
      {!["untried", "not-compared"].includes(query.data.trail.finding) && <FindingBadge {...query.data.trail} />}
      {query.data.pinned_in?.map((name) => (
        <Badge key={name} state={`pinned in ${name}`} like="pinned" verbatim />
      ))}
      <PartOwner trail={query.data.trail} />
      {version && <Byline {...version} />}
      <span>in bank {bankName(banks, query.data.bank)}</span>
      {project && <a href={projectHref(project, query.data.bank)}>project {project}</a>}
    </>
  );
  return (
    <Page
      title={query.data?.lesson.title ?? "Lesson"}
      lead={lead}
      actions={query.data && <LessonActions shown={query.data} isProposal={version?.unapproved ?? false} />}
    >
      <Loaded query={query}>
        {(shown) => (
          <>
            <TeachResult id={shown.lesson.id} />
            <div class="columns uneven">
              <div class="stack">
                {shown.trail.routine ? (
                  <RoutineCards lesson={shown.lesson} record={shown.trail.routine} />
                ) : (
                  <>
                    <Advice lesson={shown.lesson} />
                    <Results trail={shown.trail} />
                  </>
                )}
                {shown.trail.runs_here && (
                  <RunsWithLesson id={shown.lesson.id} runs={shown.trail.runs_here} isRoutine={!!shown.trail.routine} />
                )}
              </div>
              <Reputation shown={shown} byModel={version?.writer === "model"} />
            </div>
            <Versions id={shown.lesson.id} bank={shown.bank} query={versions} />
            <div class="columns">
              {shown.trail.origin && <Sources id={shown.lesson.id} origin={shown.trail.origin} />}
              <Card title="Evidence and history">
                <History shown={shown} />
                <Pager offset={offset} total={shown.total} onChange={setOffset} />
              </Card>
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function RoutineCards({ lesson, record }: { lesson: Lesson; record: RoutineRecord }) {
  return (
    <>
      <Card title="Routine">
        <p class="verbatim">{lesson.task}</p>
        <p class="meta">Agents read this description, and run the code below without reading it.</p>
        <pre class="code">{lesson.content}</pre>
        <details>
          <summary>Id and tags</summary>
          <Facts facts={{ Id: <samp>{lesson.id}</samp>, Tags: lesson.tags.join(", ") }} />
        </details>
      </Card>
      <Card title="Uses">
        <RoutineUses record={record} />
        <p class="meta">A run counts once, by its last call. Other sites' runs count once they are published.</p>
      </Card>
    </>
  );
}

function Advice({ lesson }: { lesson: Lesson }) {
  const { phrases, condition } = splitTriggers(lesson);
  return (
    <Card title="Advice">
      <RichText text={lesson.content} />
      <Facts
        facts={{
          "Trigger phrases":
            phrases.length > 0 &&
            phrases.map((phrase) => (
              <p key={phrase}>
                <samp>{phrase}</samp>
              </p>
            )),
          "Applies when": condition,
          "Not when": lesson.not_when,
          Task: lesson.task,
          Domain: lesson.domain,
        }}
      />
      <details>
        <summary>Id, tags and exact text</summary>
        <Facts facts={{ Id: <samp>{lesson.id}</samp>, Tags: lesson.tags.join(", ") }} />
        <pre>{lesson.content}</pre>
      </details>
    </Card>
  );
}
