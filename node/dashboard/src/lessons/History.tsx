import type { Author, ShownLesson } from "../api/types";
import { authorName, plural } from "../format";
import { lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Facts } from "../ui/Facts";

export function History({ shown: { claims, members, bank, trail } }: { shown: ShownLesson }) {
  const sites = [...trail.sites, ...(trail.origin ? [trail.origin] : [])].map(({ site }) => site);
  const nameOf = (member: Author) => member.name ?? sites.find((site) => site.node === member.node)?.name ?? null;
  const names = new Map(members.map((member) => [member.node, authorName({ ...member, name: nameOf(member) })]));
  return (
    <ol class="rows">
      {claims
        .toSorted((a, b) => a.at.localeCompare(b.at))
        .map(({ author, seq, at, claim, reason, evidence }) => (
          <li key={`${author} ${seq}`} class="stack tight">
            <p class="meta">
              <Badge state={claim === "withdrawn" && reason && successorIn(reason) ? "replaced" : claim} />
              <span title={author}>{names.get(author)}</span>
              <Ago time={at} />
            </p>
            {reason && <Reason text={reason} bank={bank} />}
            {evidence && (
              <Facts
                facts={{
                  Source: evidence.induced_by,
                  "Based on": evidence.attempts > 0 && plural(evidence.attempts, "run"),
                  Outcome: evidence.outcome !== "unknown" && evidence.outcome,
                  Agent: evidence.agent,
                  "Judged by": evidence.judged_by,
                }}
              />
            )}
          </li>
        ))}
    </ol>
  );
}

function successorIn(reason: string): string | undefined {
  return /^superseded by (\w+)$/.exec(reason)?.[1];
}

function Reason({ text, bank }: { text: string; bank: string }) {
  const successor = successorIn(text);
  return <p>{successor ? <a href={lessonHref(successor, bank)}>Replaced by a correction</a> : text}</p>;
}
