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
import { ConflictItem } from "./ConflictItem";
import { conflictsIn } from "./conflicts";
import { DecisionButton } from "./DecisionButton";
import { TidyQueue } from "./TidyQueue";

export function ReviewPage() {
  const [offset, setOffset] = useState(0);
  const queue = useQuery("review", { bank: useNode().bank, offset, limit: PAGE, allow_partial: true });
  return (
    <Page
      title="What needs a decision?"
      lead="Lessons that look dangerous, disagree, are disputed or wait for a curator, and lessons not yet written."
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
                {lessons.map((item) => !item.conflict && <Item key={item.bank + item.id} item={item} />)}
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

function Item({ item: { id, bank, bank_name, reason, text, actions } }: { item: ReviewItem }) {
  return (
    <li class="stack tight">
      <div class="heading">
        <strong>{sentence(reason)}</strong>
        <span class="meta">in bank {bank_name}</span>
      </div>
      <pre>{text}</pre>
      <div class="actions">
        {actions.map((decision) => (
          <DecisionButton key={decision} decision={decision} id={id} bank={bank} text={text} />
        ))}
        <a href={lessonHref(id, bank)}>Evidence and history</a>
      </div>
    </li>
  );
}
