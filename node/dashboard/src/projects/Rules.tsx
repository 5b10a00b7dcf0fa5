import { Fragment } from "preact";
import { bankName, useNode } from "../api/node";
import type { Author, Handbook, Rule } from "../api/types";
import { number, plural, sentence } from "../format";
import { Byline } from "../history/Byline";
import { NO_PROJECT } from "../lessons/filters";
import { SiteName } from "../lessons/Results";
import { Routine } from "../lessons/Routine";
import { href, lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { Facts } from "../ui/Facts";
import { Prose } from "../ui/Prose";
import { RichText } from "../ui/RichText";
import { PlacesCard } from "./PlacesCard";
import { PlaybookCard } from "./PlaybookCard";
import { RuleNotices } from "./RuleNotices";

const LISTED_SITES = 5;

export function Rules({ handbook }: { handbook: Handbook }) {
  const { project, bank, rules, total_rules, playbooks, places, place } = handbook;
  const { banks } = useNode();
  const shownParts = [...playbooks, ...(place ? [place] : [])];
  const inPlaybooks = new Set(shownParts.flatMap((it) => [...it.sections.map(({ id }) => id), ...it.left_out]));
  const others = rules.filter(({ id }) => !inPlaybooks.has(id));
  const given = others.filter(({ left_out }) => !left_out);
  const leftOut = others.filter(({ left_out }) => left_out);
  const article = (rule: Rule) => <RuleArticle key={rule.id} rule={rule} handbook={handbook} />;
  const count = `${plural(given.length, "rule")} in bank ${bankName(banks, bank)}`;
  return (
    <div class="stack">
      {playbooks.map((playbook) => (
        <PlaybookCard key={playbook.agent_name} playbook={playbook} handbook={handbook} />
      ))}
      {places.length > 0 && <PlacesCard handbook={handbook} />}
      {(playbooks.length + places.length === 0 || given.length > 0 || total_rules > rules.length) && (
        <Card title="Current rules" aside={<span class="meta">{count}</span>}>
          {given.length === 0 && (
            <Empty title="No rules in use">
              Rules are written from failed and corrected runs, or taught in the view Lessons.
            </Empty>
          )}
          {given.map(article)}
          {total_rules > rules.length && (
            <p class="notice info">
              This page has {number(rules.length)} of {plural(total_rules, "rule")}.{" "}
              <a href={href("lessons", { project: project || NO_PROJECT })}>List them all</a>
            </p>
          )}
        </Card>
      )}
      {leftOut.length > 0 && (
        <Card title="Left out of prompts" aside={<a href={href("review")}>Open Review</a>}>
          {leftOut.map(article)}
        </Card>
      )}
    </div>
  );
}

function RuleArticle({ rule, handbook }: { rule: Rule; handbook: Handbook }) {
  const { project, bank } = handbook;
  const { id, title, text, versions, left_out } = rule;
  return (
    <article class="rule stack tight">
      <div class="heading">
        <h3>
          <Prose text={title} />
        </h3>
        {rule.pinned && <Badge state="pinned" />}
        {rule.general && project && <Badge state="for all projects" />}
        <a href={lessonHref(id, bank)}>{versions > 1 ? plural(versions, "version") : "Details"}</a>
      </div>
      {left_out && rule.routine?.state !== "suspended" && (
        <p class="notice warn">
          <Prose text={sentence(left_out)} />
        </p>
      )}
      <RuleNotices rule={rule} handbook={handbook} />
      {rule.routine ? (
        <Routine description={rule.description ?? ""} code={text} record={rule.routine} />
      ) : (
        text !== title && <RichText text={text} />
      )}
      <Facts
        facts={{
          "Applies when": rule.applies_when,
          "Not when": rule.not_when,
          Support: !rule.routine && support(rule),
          Written: (
            <>
              <Ago time={rule.at} /> <Byline {...rule} />
            </>
          ),
          "Learned at": rule.sites.length > 1 && <Sites sites={rule.sites} />,
          "Used at": rule.used_at.length > 0 && <Sites sites={rule.used_at} />,
        }}
      />
    </article>
  );
}

function support({ runs, results, earlier_results }: Rule): string {
  const basis = runs > 0 ? `Based on ${plural(runs, "run")}. ` : "";
  const own = results.runs > 0 ? `With this version, ${passes(results)}` : "This version has no graded results yet.";
  const earlier = earlier_results.runs > 0 ? ` With earlier versions, ${passes(earlier_results)}` : "";
  return basis + own + earlier;
}

function passes({ passed, runs }: Rule["results"]): string {
  return `${number(passed)} of ${plural(runs, "graded run")} passed.`;
}

function Sites({ sites }: { sites: Author[] }) {
  return (
    <>
      {sites.slice(0, LISTED_SITES).map((site, index) => (
        <Fragment key={site.node}>
          {index > 0 && ", "}
          <SiteName site={site} />
        </Fragment>
      ))}
      {sites.length > LISTED_SITES && ` and ${number(sites.length - LISTED_SITES)} more`}
    </>
  );
}
