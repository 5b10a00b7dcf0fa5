import { useState } from "preact/hooks";
import { bankName, useNode } from "../api/node";
import type { Lesson } from "../api/types";
import { useQuery } from "../api/useQuery";
import { projectOf } from "../format";
import { href } from "../router";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { PAGE, Pager } from "../ui/Pager";
import { History } from "./History";
import { LessonActions } from "./LessonActions";
import { Reputation } from "./Reputation";
import { FindingBadge, Results } from "./Results";
import { Sources } from "./Sources";
import { TeachResult } from "./TeachResult";
import { splitTriggers } from "./triggers";

export function LessonPage({ id, bank }: { id: string; bank?: string }) {
  const { banks } = useNode();
  const [offset, setOffset] = useState(0);
  const query = useQuery("show", { id, bank, why: true, offset, limit: PAGE });
  const project = query.data && projectOf(query.data.lesson);
  const lead = query.data && (
    <>
      <Badge state={query.data.lesson.kind} />
      {query.data.trail.finding !== "untried" && <FindingBadge {...query.data.trail} />}
      <span>in bank {bankName(banks, query.data.bank)}</span>
      {project && <a href={href("briefings", { project })}>{project}</a>}
    </>
  );
  return (
    <Page title={query.data?.lesson.title ?? "Lesson"} lead={lead}>
      <Loaded query={query}>
        {(shown) => (
          <>
            <TeachResult id={shown.lesson.id} />
            <LessonActions shown={shown} />
            <div class="columns uneven">
              <Advice lesson={shown.lesson} />
              <Reputation shown={shown} />
            </div>
            {shown.trail.origin && <Sources id={shown.lesson.id} origin={shown.trail.origin} />}
            <Results trail={shown.trail} />
            <Card title="Evidence and history">
              <History shown={shown} />
              <Pager offset={offset} total={shown.total} onChange={setOffset} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Advice({ lesson }: { lesson: Lesson }) {
  const { phrases, condition } = splitTriggers(lesson);
  return (
    <Card title="Advice">
      <pre>{lesson.content}</pre>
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
          Tags: lesson.tags.join(", "),
          Id: <samp>{lesson.id}</samp>,
        }}
      />
    </Card>
  );
}
