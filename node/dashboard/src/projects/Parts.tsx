import type { ComponentChildren } from "preact";
import type { Handbook, Playbook, PlaybookSection, Rule } from "../api/types";
import { plural, sentence } from "../format";
import { markPassages } from "../lessons/QueueItem";
import { FailingBadge, Routine } from "../lessons/Routine";
import { href, lessonHref } from "../router";
import { Ago } from "../ui/Ago";
import { Badge } from "../ui/Badge";
import { Facts } from "../ui/Facts";
import { Prose } from "../ui/Prose";
import { RichText } from "../ui/RichText";
import { RuleNotices } from "./RuleNotices";

const NO_PLACE = "Another entry replaces it, or the playbook has reached its size limit";
const NO_TOOL =
  "The agent lacks the script tool or a tool that this routine calls, or the playbook has reached its size limit";

/** The parts of an agent, of some tools or of a host. */
type PartsOfPlace = Pick<Playbook, "sections" | "left_out" | "waiting">;

/** Lines that the agent does not get, and the heading under which they were written. */
interface Withheld {
  title: string;
  view: ComponentChildren;
}

/** Parts in the order in which a run gets them. Lines that it does not get follow those with their heading. */
export function Parts({ parts, handbook }: { parts: PartsOfPlace; handbook: Handbook }) {
  const { sections } = parts;
  const withheld = withheldLines(parts, handbook);
  const under = (heading: string) => withheld.filter((it) => it.title === heading).map((it) => it.view);
  const firstWith = (heading: string) => sections.find((it) => it.title === heading);
  const otherHeadings = [...new Set(withheld.map((it) => it.title))].filter((heading) => !firstWith(heading));
  return (
    <>
      {sections.map((section) => (
        <Section key={section.id} section={section} handbook={handbook}>
          {firstWith(section.title) === section && under(section.title)}
        </Section>
      ))}
      {otherHeadings.map((heading) => (
        <article key={heading} class="rule playbook stack tight">
          <h3>
            <Prose text={heading} />
          </h3>
          {under(heading)}
        </article>
      ))}
    </>
  );
}

interface SectionProps {
  section: PlaybookSection;
  handbook: Handbook;
  children: ComponentChildren;
}

function Section({ section, handbook, children }: SectionProps) {
  const { id, title, text, applies_when, not_when, site_exception, public_bank, environment } = section;
  const { call_name, description } = section;
  const rule = handbook.rules.find((it) => it.id === id);
  return (
    <article class="rule playbook stack tight">
      <div class="heading">
        <h3>
          <Prose text={title} />
        </h3>
        {call_name && <Badge state="routine" />}
        <FailingBadge record={rule?.routine} />
        {rule?.pinned && <Badge state="pinned" />}
        {site_exception && <Badge state="this site's exception" like="pinned" />}
        {environment && <Badge state={`only in ${environment}`} like="held" verbatim />}
        {handbook.environment && !environment && !public_bank && <Badge state="from production" />}
        {public_bank && <Badge state={`from bank ${public_bank.bank_name}`} verbatim />}
        <p class="meta">
          {rule && rule.runs > 0 && <span>from {plural(rule.runs, "run")}</span>}
          {rule && <Ago time={rule.at} />}
          <a href={href("runs", { lesson: id })}>Its runs</a>
          <a href={lessonHref(id, site_exception || public_bank ? null : handbook.bank)}>{versionsLabel(rule)}</a>
        </p>
      </div>
      {rule && <RuleNotices rule={rule} handbook={handbook} />}
      {call_name ? (
        <Routine description={description ?? ""} code={text} record={rule?.routine} />
      ) : (
        text !== title && <RichText text={text} byLine />
      )}
      {(applies_when || not_when) && <Facts facts={{ "Applies when": applies_when, "Not when": not_when }} />}
      {children}
    </article>
  );
}

function versionsLabel(rule?: Rule): string {
  return rule && rule.versions > 1 ? plural(rule.versions, "version") : "Details";
}

function withheldLines({ left_out, waiting }: PartsOfPlace, { rules, bank }: Handbook): Withheld[] {
  const stored = rules.filter((rule) => left_out.includes(rule.id));
  const ofRule = (rule: Rule) => (
    <div key={rule.id} class="withheld stack tight">
      {rule.routine ? (
        <Routine description={rule.description ?? ""} code={rule.text} record={rule.routine} />
      ) : (
        <RichText text={rule.text} byLine />
      )}
      <p class="meta">
        {rule.routine && <Badge state="routine" />}
        {rule.routine?.state === "suspended" ? (
          <Badge state="suspended" />
        ) : (
          <>
            <Badge state="left out" like="held" />
            <span>
              <Prose text={sentence(rule.left_out ?? (rule.routine ? NO_TOOL : NO_PLACE))} />
            </span>
          </>
        )}
        <a href={lessonHref(rule.id, bank)}>{versionsLabel(rule)}</a>
      </p>
    </div>
  );
  const ofWaiting = ({ id, text, private_words, concern }: Playbook["waiting"][number]) => (
    <div key={id} class="withheld stack tight">
      <p class="verbatim">{markPassages(text, private_words)}</p>
      <p class="meta">
        <Badge state="held" />
        {concern && <span>It {concern}.</span>}
        {private_words.length > 0 && <span>The marked words may be private.</span>}
        <a href={href("review")}>Decide in Review</a>
      </p>
    </div>
  );
  return [
    ...stored.map((rule) => ({ title: rule.title, view: ofRule(rule) })),
    ...waiting.map((lines) => ({ title: lines.title, view: ofWaiting(lines) })),
  ];
}
