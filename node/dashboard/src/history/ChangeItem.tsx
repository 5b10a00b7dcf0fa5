import type { ComponentChildren } from "preact";
import type { Change } from "../api/types";
import { dateTime, plural } from "../format";
import { SiteName } from "../lessons/Results";
import { href, lessonHref } from "../router";
import { Badge } from "../ui/Badge";
import { ChangedWords } from "../ui/ChangedWords";
import { Prose } from "../ui/Prose";
import { Byline } from "./Byline";

interface Props {
  change: Change;
  /** The changes on the page, which give names to the versions that this one refers to. */
  listed: Change[];
  bank: string;
  action?: ComponentChildren;
  children?: ComponentChildren;
}

/** An entry in the history of a rule or a project. */
export function ChangeItem({ change, listed, bank, action, children }: Props) {
  const { kind, replaces, restores, reason, erased, diff, compared_with } = change;
  const lacksEarlierText = !erased && kind !== "removed" && replaces.length > 0 && !compared_with;
  const link = (id: string) => <VersionLink id={id} bank={bank} listed={listed} />;
  return (
    <li class="stack tight">
      <div class="heading">
        <ChangeSummary change={change} bank={bank} />
        {action}
      </div>
      {kind === "merged" && (
        <div class="aside">
          Merges {plural(replaces.length, "version")} into one:
          <ul class="titles">
            {replaces.map((id) => (
              <li key={id}>{link(id)}</li>
            ))}
          </ul>
        </div>
      )}
      {restores && <p class="aside">Brings back {link(restores)}</p>}
      {reason && <p>Reason: {reason}</p>}
      {erased && <p class="meta">Its text was erased, or was replaced before it reached this site.</p>}
      {lacksEarlierText && <p class="meta">Shown whole, because this site lacks the text that it replaced.</p>}
      <ChangedWords
        words={diff}
        labels={[kind === "merged" ? "Before (the most similar one)" : "Before", "After"]}
        isCode={change.is_routine}
      />
      {children}
    </li>
  );
}

export function ChangeSummary({ change, bank }: Pick<Props, "change" | "bank">) {
  const { id, title, kind, status, at, runs, erased, unapproved } = change;
  return (
    <div>
      <p class="summary">
        <Badge state={kind} />
        {erased ? (
          "A version without text"
        ) : (
          <a href={lessonHref(id, bank)}>
            <Prose text={title} />
          </a>
        )}
        {status === "current" && <Badge state="current" />}
        {status === "past" && unapproved && <Badge state="never approved" />}
        {status === "waiting" && (
          <a class="badge warn" href={href("review")}>
            pending review
          </a>
        )}
      </p>
      <p class="meta">
        <time dateTime={at}>{dateTime(at)}</time>
        <Byline {...change} />
        {runs > 0 && <span>based on {plural(runs, "run")}</span>}
      </p>
    </div>
  );
}

function VersionLink({ id, bank, listed }: { id: string } & Pick<Props, "bank" | "listed">) {
  const version = listed.find((it) => it.id === id && it.kind !== "removed");
  if (!version) return <a href={lessonHref(id, bank)}>version …{id.slice(-6)}</a>;
  return (
    <>
      {version.erased ? "a version without text" : <a href={lessonHref(id, bank)}>{version.title}</a>}, written at{" "}
      <SiteName site={version.site} /> on {dateTime(version.at)}
    </>
  );
}
