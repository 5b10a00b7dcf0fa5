import { useState } from "preact/hooks";
import { useNode } from "../api/node";
import { may } from "../api/session";
import type { ReviewItem } from "../api/types";
import { useQuery } from "../api/useQuery";
import { EpisodeQueue } from "../episodes/EpisodeQueue";
import { sentence } from "../format";
import { lessonHref } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { PAGE, Pager } from "../ui/Pager";
import { Prose } from "../ui/Prose";
import { ConflictItem } from "./ConflictItem";
import { conflictsIn } from "./conflicts";
import { DecisionButton } from "./DecisionButton";
import { FindingBadge } from "./Results";
import { TidyQueue } from "./TidyQueue";

export function ReviewPage() {
  const [offset, setOffset] = useState(0);
  const queue = useQuery("review", { bank: useNode().bank, offset, limit: PAGE, allow_partial: true });
  return (
    <Page
      title="What needs a decision?"
      lead="Lessons that look dangerous, have bad results, disagree, are disputed or wait for a curator, and lessons not yet written."
    >
      <Card title="Review queue">
        <Loaded query={queue}>
          {({ lessons, total, partial }) => (
            <>
              {partial && <p class="notice info">Still checking lessons for dangerous advice. More may appear.</p>}
              {total === 0 && !partial && (
                <Empty title="Nothing to review">
                  To check every new lesson before agents get it, see <code>folklore bank policy --help</code>.
                </Empty>
              )}
              <ul class="rows">
                {conflictsIn(lessons).map((conflict) => (
                  <ConflictItem
                    key={conflict.bank + conflict.kind + conflict.ids.join()}
                    conflict={conflict}
                    items={lessons}
                  />
                ))}
                {lessons.map(
                  (item) => (item.finding || !item.conflict) && <Item key={item.bank + item.id} item={item} />,
                )}
              </ul>
              <Pager offset={offset} total={total} onChange={setOffset} />
            </>
          )}
        </Loaded>
      </Card>
      {may("admin", "node") && <EpisodeQueue />}
      {may("admin", "node") && <TidyQueue />}
    </Page>
  );
}

function Item({ item }: { item: ReviewItem }) {
  const { id, bank, bank_name, reason, text, actions, finding, stopped, remedy, project, held_words } = item;
  return (
    <li class="stack tight">
      <div class="heading">
        {finding ? (
          <span>
            <FindingBadge finding={finding} stopped={stopped} />
          </span>
        ) : (
          <strong>{sentence(reason)}</strong>
        )}
        <span class="meta">
          in bank {bank_name}
          {project && `, project ${project}`}
        </span>
      </div>
      <pre>{text}</pre>
      {held_words && (
        <p>
          Held for the words <q>{held_words}</q>
        </p>
      )}
      {item.awaits_verdict && <p>A member's model could clear it, but none has judged it yet.</p>}
      {finding && <p>{sentence(reason)}</p>}
      {remedy && (
        <p>
          <Prose text={remedy} />
        </p>
      )}
      {item.private_words ? (
        <div class="actions">
          <DecisionButton decision="share" id={id} bank={bank} text={text} />
          <DecisionButton decision="discard" id={id} bank={bank} text={text} />
        </div>
      ) : (
        <div class="actions">
          {actions.map((decision) => (
            <DecisionButton key={decision} decision={decision} id={id} bank={bank} text={text} />
          ))}
          <a href={lessonHref(id, bank)}>{finding ? "Results at each site" : "Evidence and history"}</a>
        </div>
      )}
    </li>
  );
}
