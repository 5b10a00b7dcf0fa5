import type { ConflictKind, ReviewItem, ShownLesson } from "../api/types";
import { useQuery } from "../api/useQuery";
import { authorName, plural } from "../format";
import { lessonHref } from "../router";
import { Facts } from "../ui/Facts";
import { Loaded } from "../ui/Loaded";
import { PAGE } from "../ui/Pager";
import type { Conflict } from "./conflicts";
import { DecisionButton } from "./DecisionButton";
import { StateBadge } from "./StateBadge";
import { TeachButton } from "./TeachButton";
import { splitTriggers } from "./triggers";

/** The daemon's limit on the ids in `supersedes`. */
const MAX_REPLACED = 8;

const KINDS: Record<ConflictKind, { heading: string; explanation: string }> = {
  rivals: {
    heading: "Rival corrections",
    explanation: "They correct the same lesson. Agents get them together until one text replaces them all.",
  },
  opposites: {
    heading: "Possible opposites",
    explanation: "They read like opposites. Replace them with one text, or endorse each if they agree.",
  },
  folded: {
    heading: "Possibly outdated",
    explanation:
      "The first seems to repeat advice that has been corrected, so agents no longer get it unasked. " +
      "Replace them with one text, or endorse the first if it still holds.",
  },
};

/** Shows the parties of a conflict side by side. `items` are the entries of the review queue that are on the page. */
export function ConflictItem({ conflict, items }: { conflict: Conflict; items: ReviewItem[] }) {
  const { kind, bank, bankName } = conflict;
  const ids = conflict.ids.slice(0, MAX_REPLACED);
  const remaining = conflict.ids.length - ids.length;
  // The new text takes its kind and project from the last party, which is the correction if another is folded.
  const template = useLesson(ids.at(-1) ?? "", bank).data?.lesson;
  return (
    <li class="stack tight">
      <div class="heading">
        <strong>{KINDS[kind].heading}</strong>
        <span class="meta">in bank {bankName}</span>
      </div>
      <p>
        {KINDS[kind].explanation}
        {remaining > 0 && ` Settle these first, to see the remaining ${plural(remaining, "lesson")}.`}
      </p>
      <div class="parties">
        {ids.map((id) => (
          <Party key={id} id={id} bank={bank} all={ids} item={items.find((it) => it.id === id && it.bank === bank)} />
        ))}
      </div>
      {template && (
        <div class="actions">
          <TeachButton
            label="Write a new text"
            bank={bank}
            draft={{ ...template, title: "", content: "" }}
            supersedes={ids}
          />
        </div>
      )}
    </li>
  );
}

interface PartyProps {
  id: string;
  bank: string;
  /** The ids of all parties, with this one. */
  all: string[];
  item?: ReviewItem;
}

function Party({ id, bank, all, item }: PartyProps) {
  return (
    <Loaded query={useLesson(id, bank)}>
      {(shown) => {
        const { lesson, standing, why } = shown;
        const { phrases, condition } = splitTriggers(lesson);
        return (
          <article class="party stack tight">
            <p class="meta">
              <span>by {item?.conflict?.by ?? byline(shown)}</span>
              <StateBadge state={standing.state} held={why.held} />
            </p>
            {why.held && <p class="notice warn">Pending review: it {why.held}.</p>}
            <pre>{item?.text ?? lesson.content}</pre>
            <Facts facts={{ Phrases: phrases.join("\n"), "Applies when": !item && condition }} />
            <div class="actions">
              <TeachButton label="Keep this text" bank={bank} draft={lesson} supersedes={all} />
              {item?.actions.map((decision) => (
                <DecisionButton
                  key={decision}
                  decision={decision}
                  id={id}
                  bank={bank}
                  text={item.text}
                  isRoutine={item.is_routine}
                />
              ))}
              <a href={lessonHref(id, bank)}>Evidence and history</a>
            </div>
          </article>
        );
      }}
    </Loaded>
  );
}

/** Loads once, because a lesson's text never changes and the queue itself is live. */
function useLesson(id: string, bank: string) {
  return useQuery("show", { id, bank, why: true, offset: 0, limit: PAGE }, { live: false });
}

/** The author and date of a party that has no entry in the queue. */
function byline({ claims, members }: ShownLesson): string {
  const teaching = claims.find(({ claim }) => claim === "taught");
  const author = members.find(({ node }) => node === teaching?.author);
  return teaching && author ? `${authorName(author)}, ${teaching.at.slice(0, 10)}` : "a member";
}
