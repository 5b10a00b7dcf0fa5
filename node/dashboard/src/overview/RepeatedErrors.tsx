import { useNode } from "../api/node";
import type { RepeatedError } from "../api/types";
import { number } from "../format";
import { TeachButton } from "../lessons/TeachButton";
import { href, lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Prose } from "../ui/Prose";
import { CureButton } from "./CureButton";

const SHOWN_AT_FIRST = 4;

export function RepeatedErrors({ errors }: { errors: RepeatedError[] }) {
  return (
    <div class="columns">
      <ErrorList
        title="Top errors without a known fix"
        errors={errors.filter((error) => !error.fix)}
        hint="Errors that no lesson answers appear here, so that you can teach the fix."
      />
      <ErrorList
        title="Top errors with a known fix"
        errors={errors.filter((error) => error.fix)}
        hint="An error moves here once an agent has recovered from it, or you teach its fix."
      />
    </div>
  );
}

function ErrorList({ title, errors, hint }: { title: string; errors: RepeatedError[]; hint: string }) {
  const rows = errors.map((error) => <ErrorRow key={error.tag} error={error} />);
  const rest = rows.slice(SHOWN_AT_FIRST);
  return (
    <Card title={title}>
      {rows.length === 0 && <Empty title="None among the most frequent errors">{hint}</Empty>}
      <ul class="rows">{rows.slice(0, SHOWN_AT_FIRST)}</ul>
      {rest.length > 0 && (
        <details>
          <summary>{rest.length} more</summary>
          <ul class="rows">{rest}</ul>
        </details>
      )}
    </Card>
  );
}

function ErrorRow({ error }: { error: RepeatedError }) {
  const { bank } = useNode();
  const { tools = [] } = error;
  return (
    <li class="row">
      <strong class="count">{number(error.count)}×</strong>
      <div class="grow">
        <samp>{error.line}</samp>
        <p class="meta">
          {tools.length > 0 && (
            <span>
              from <samp>{tools.join(", ")}</samp>
            </span>
          )}
          {error.fix ? (
            <a href={lessonHref(error.fix.id, bank)}>
              {error.fix_held && <Badge state="held" />} <Prose text={error.fix.title} />
            </a>
          ) : (
            <span>
              last seen <Ago time={error.last_seen} />
            </span>
          )}
          {error.project && <span>{error.project}</span>}
          <a href={href("runs", { error: error.cause, line: error.line })}>Its runs</a>
        </p>
      </div>
      <div class="row-actions">
        {!error.fix && (
          <TeachButton
            label="Teach a fix"
            bank={error.bank}
            draft={{ kind: "pitfall", applies_when: error.line, tags: [error.tag] }}
          />
        )}
        {error.count > 1 && <CureButton error={error} bank={bank} />}
      </div>
    </li>
  );
}
