import type { GivenPrecedent } from "../api/types";
import { plural } from "../format";
import { href } from "../router";
import { Ago } from "../ui/Ago";
import { Card } from "../ui/Card";

type Answer = GivenPrecedent["answers"][number];
type Case = Answer["cases"][number];

/** The counts that the agent was given, each with its latest cases. */
export function RunPrecedents({ precedents }: { precedents: GivenPrecedent[] }) {
  if (precedents.length === 0) return null;
  return (
    <Card title="Precedents">
      <ul class="rows">
        {precedents.map(({ text, answers }, position) => (
          <li key={position} class="stack tight">
            {text ? <samp class="verbatim">{text}</samp> : <p class="meta">Its words are no longer kept.</p>}
            {answers.map((answer, rank) => (
              <Count key={rank} answer={answer} />
            ))}
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Count({ answer: { field, answer, count, cases } }: { answer: Answer }) {
  const label = field ? `${field} = ${answer}` : answer || "An answer";
  return (
    <details>
      <summary>
        {label} was right in {plural(count, "case")}
      </summary>
      {cases.length < count && (
        <p class="meta">Only the latest five are listed, if this site keeps them and you may read conversations.</p>
      )}
      <ul class="rows">
        {cases.map((shown) => (
          <CaseItem key={shown.id} shown={shown} />
        ))}
      </ul>
    </details>
  );
}

function CaseItem({ shown: { id, at, name, site, run, task, answer } }: { shown: Case }) {
  const unnamed = site ? "from another site" : "imported";
  return (
    <li>
      {run ? (
        <a class="excerpt" href={href(`runs/${run}`)}>
          {task}
        </a>
      ) : (
        <p class="excerpt">{task}</p>
      )}
      <p class="meta">
        <span>{answer}</span>
        <span>{name ? `run ${name}` : unnamed}</span>
        <Ago time={at} />
        <samp>{id}</samp>
      </p>
    </li>
  );
}
