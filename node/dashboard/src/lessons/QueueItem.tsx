import type { ReviewItem } from "../api/types";
import { plural, sentence } from "../format";
import { lessonHref, projectHref } from "../router";
import { Badge } from "../ui/Badge";
import { ChangedWords } from "../ui/ChangedWords";
import { Prose } from "../ui/Prose";
import { type Choice, DecisionButton } from "./DecisionButton";
import { adviceOnFinding } from "./advice";
import { FindingBadge } from "./Results";

/** One lesson of the review queue. A held text is shown verbatim, because an approval covers each character. */
export function QueueItem({ item }: { item: ReviewItem }) {
  const { id, bank, bank_name, reason, text, finding, stopped, remedy, project, proposal, line } = item;
  const marked = item.held_words ? [item.held_words] : item.private_words;
  const { is_routine } = item;
  const advice = adviceOn(item);
  const commands = remedy && !proposal && (
    <p>
      <Prose text={remedy} />
    </p>
  );
  return (
    <li class="stack tight">
      <div class="heading">
        {finding && !proposal ? (
          <span>
            <FindingBadge finding={finding} stopped={stopped} />
          </span>
        ) : (
          <strong>{heading(item)}</strong>
        )}
        <p class="meta">
          {is_routine && <Badge state="routine" />}
          {project && <a href={projectHref(project, bank)}>project {project}</a>}
          {item.agent_name && <span>agent {item.agent_name}</span>}
          <span>in bank {bank_name}</span>
        </p>
      </div>
      {proposal && <ChangedWords words={proposal.diff} labels={["Agents get now", "Proposed"]} isCode={is_routine} />}
      {(!proposal || marked) && <pre>{marked ? markPassages(text, marked) : text}</pre>}
      {line && line.replaces.length > 0 && (
        <>
          <p>Agents get this in its place, unless you share it:</p>
          <pre>{line.replaces.join("\n")}</pre>
        </>
      )}
      {item.held_words && <p>The marked words keep it from agents until it is approved.</p>}
      {item.awaits_verdict && <p>A safety check by a member's model could clear it, but none has run yet.</p>}
      {(finding ?? proposal) && <p>{sentence(reason)}</p>}
      {advice && <p>{advice}</p>}
      {!advice && commands}
      <div class="actions">
        {withDecline(item, choices(item)).map((choice) => (
          <DecisionButton
            key={choice}
            decision={choice}
            id={id}
            bank={bank}
            text={text}
            isLine={Boolean(line)}
            isRoutine={is_routine}
          />
        ))}
        {line?.lesson && <a href={lessonHref(line.lesson, bank)}>Its lesson</a>}
        {!item.waiting && (
          <a href={lessonHref(id, bank)}>{finding && !is_routine ? "Results at each site" : "Evidence and history"}</a>
        )}
      </div>
      {advice && commands && (
        <details>
          <summary>On the command line</summary>
          {commands}
        </details>
      )}
    </li>
  );
}

/** Takes the place of the daemon's remedy, which names commands, if buttons can do the same. */
function adviceOn({ waiting, actions, finding, stopped, erased, proposal }: ReviewItem): string | undefined {
  if (proposal || erased) return undefined;
  if (waiting && !actions.includes("approve")) return "Its lesson was removed, so the line can only be discarded.";
  if (waiting) return "If agents should follow it, and nothing in it is private, share it. Otherwise discard it.";
  const advice = adviceOnFinding(finding, stopped);
  if (!advice || finding === "suspended") return advice;
  return `${advice} You can do that on the lesson's page.`;
}

function heading({ proposal, reason }: ReviewItem): string {
  if (!proposal) return sentence(reason);
  if (proposal.removal) return "Proposed removal";
  if (proposal.replaces.length > 1) return `Proposed merge of ${plural(proposal.replaces.length, "rule")}`;
  return proposal.replaces.length === 1 ? "Proposed change" : "Proposed new rule";
}

function choices({ waiting, proposal, actions, finding }: ReviewItem): Choice[] {
  if (finding === "suspended") return actions.map((action) => (action === "approve" ? "retry" : action));
  if (waiting) return actions.includes("approve") ? ["share", "discard"] : ["discard"];
  if (!proposal || !actions.includes("withdraw")) return actions;
  return proposal.removal ? ["withdraw", "keep"] : ["accept", "reject"];
}

/** Declining concerns only this site, so it stands before the choices that reach all sites. */
function withDecline({ may_decline }: ReviewItem, others: Choice[]): Choice[] {
  if (!may_decline) return others;
  const isLocal = (choice: Choice) => choice === "approve" || choice === "retry";
  return [...others.filter(isLocal), "decline", ...others.filter((choice) => !isLocal(choice))];
}

/** The daemon reports a passage with single spaces, whatever the text has. */
export function markPassages(text: string, passages: string[]) {
  if (passages.length === 0) return text;
  const longestFirst = passages.toSorted((a, b) => b.length - a.length);
  const patterns = longestFirst.map((it) => it.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replace(/\s+/g, "\\s+"));
  const parts = text.split(new RegExp(`(${patterns.join("|")})`, "i"));
  return parts.map((part, index) => (index % 2 === 1 ? <mark key={index}>{part}</mark> : part));
}
