import { useNode } from "../api/node";
import { may } from "../api/session";
import { KINDS, type LessonKind } from "../api/types";
import { useQuery } from "../api/useQuery";
import { sentence } from "../format";
import { href } from "../router";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Loaded } from "../ui/Loaded";
import { SearchHit } from "./SearchHit";

const MATCHES = 20;
const NEAR_MISSES = 5;

export function SearchResults({ query, kind }: { query: string; kind?: string }) {
  const request = {
    task: query,
    bank: useNode().bank,
    k: MATCHES,
    kinds: kind ? [kind as LessonKind] : KINDS,
    explain: may("read", "node"),
    include_withheld: true,
  };
  // Not polled, because an embedding service may charge for each query.
  const matches = useQuery("search", request, { live: false });
  const closest = useQuery("search", { ...request, min_score: 0 }, { live: false });
  const ids = matches.data?.hits.map((hit) => hit.lesson.id);
  const isComplete = ids && ids.length < MATCHES && !matches.loading && !closest.loading;
  const misses = closest.data?.hits.filter((hit) => isComplete && !ids.includes(hit.lesson.id)) ?? [];
  return (
    <>
      <Card title="Matches">
        <Loaded query={matches}>
          {({ hits, note }) => (
            <>
              {note && <p class="notice warn">{sentence(note)}</p>}
              {hits.length === 0 && (
                <Empty title="No lesson matches">
                  Try the whole task or the exact error line, or teach the lesson that is missing.
                </Empty>
              )}
              <ol class="rows">
                {hits.map((hit, index) => (
                  <SearchHit key={hit.lesson.id} hit={hit} rank={index + 1} />
                ))}
              </ol>
              {may("read", "node") && (
                <p class="aside">
                  An agent also gets its playbook and the pinned lessons, whatever its task.{" "}
                  <a href={href("briefings", { task: query })}>Preview all that it gets</a>
                </p>
              )}
            </>
          )}
        </Loaded>
      </Card>
      {misses.length > 0 && (
        <Card title="Next closest" aside={<span class="meta">Not relevant enough to match</span>}>
          <ol class="rows">
            {misses.slice(0, NEAR_MISSES).map((hit) => (
              <SearchHit key={hit.lesson.id} hit={hit} />
            ))}
          </ol>
        </Card>
      )}
    </>
  );
}
