import { useNode } from "../api/node";
import { may } from "../api/session";
import { useQuery } from "../api/useQuery";
import { EpisodeQueue } from "../episodes/EpisodeQueue";
import { plural } from "../format";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { Page } from "../ui/Page";
import { PAGE, Pager, useOffset } from "../ui/Pager";
import { ConflictItem } from "./ConflictItem";
import { conflictsIn } from "./conflicts";
import { QueueItem } from "./QueueItem";
import { SiteBacklogs } from "./SiteBacklogs";
import { TidyQueue } from "./TidyQueue";

export function ReviewPage() {
  const [offset, setOffset] = useOffset("offset");
  const queue = useQuery("review", { bank: useNode().bank, offset, limit: PAGE, allow_partial: true });
  return (
    <Page
      title="What needs a decision?"
      lead="Lessons that are pending review, look dangerous, disagree or have bad results, at any site."
    >
      {queue.data?.sites && <SiteBacklogs sites={queue.data.sites} />}
      <Card title="Review queue">
        <Loaded query={queue}>
          {({ lessons, total, partial, sites, unreached_sites }) => (
            <>
              {partial && <p class="notice info">Still checking lessons for dangerous advice. More may appear.</p>}
              {unreached_sites && (
                <p class="notice warn">
                  {plural(unreached_sites.length, "site")} cannot be reached, and may have more to review:{" "}
                  {unreached_sites.join(", ")}.
                </p>
              )}
              {total === 0 && !partial && (
                <Empty title={sites ? "Nothing to decide from here" : "Nothing to review"}>
                  To check every change before agents get it, run <code>folklore bank policy --approval on</code>.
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
                  (item) =>
                    (item.proposal || item.finding || !item.conflict) && (
                      <QueueItem key={item.bank + item.id} item={item} />
                    ),
                )}
              </ul>
              <Pager offset={offset} total={total} onChange={setOffset} />
            </>
          )}
        </Loaded>
      </Card>
      {may("admin", "node") && <EpisodeQueue />}
      {may("admin", "node") && queue.data && !queue.data.fleet && <TidyQueue />}
    </Page>
  );
}
