import type { Hit } from "../api/types";
import { lessonHref } from "../router";
import { Badge } from "../ui/Badge";
import { Prose } from "../ui/Prose";
import { StateBadge } from "./StateBadge";

export function SearchHit({ hit, rank }: { hit: Hit; rank?: number }) {
  return (
    <li class="row">
      {rank && <strong>{rank}.</strong>}
      <div class="grow stack tight">
        <div class="heading">
          <a href={lessonHref(hit.lesson.id, hit.bank)}>
            <Prose text={hit.lesson.title} />
          </a>
          <p class="meta">
            <span>{hit.bank_name}</span>
            <Badge state={hit.lesson.kind} />
            <StateBadge state={hit.standing.state} held={hit.held} />
          </p>
        </div>
        <p class="excerpt">
          <Prose text={hit.lesson.content} />
        </p>
        {hit.rivals?.map(({ id, by, content }) => (
          <p key={id} class="notice warn">
            In conflict with <a href={lessonHref(id, hit.bank)}>a correction by {by}</a>: <Prose text={content} />
          </p>
        ))}
        <RankReason hit={hit} />
      </div>
    </li>
  );
}

function RankReason({ hit: { score, dense, lexical, error_match, explain } }: { hit: Hit }) {
  if (error_match)
    return (
      <p class="meta">
        <strong>Score {score.toFixed(2)}</strong>
        <span class="badge info">same error signature</span>
        <span>ranks above lessons that are only similar</span>
      </p>
    );
  return (
    <p class="meta">
      <strong>Score {score.toFixed(2)}</strong>
      <span>similar meaning {dense.toFixed(2)}</span>
      <span>shared words {lexical.toFixed(2)}</span>
      {explain && <span>reputation ×{explain.standing_factor.toFixed(2)}</span>}
      {explain && (
        <span>
          relevance {explain.gate.reached.toFixed(2)} (threshold {explain.gate.bar.toFixed(2)})
        </span>
      )}
    </p>
  );
}
