import { call } from "../api/client";
import { useNode } from "../api/node";
import { may } from "../api/session";
import type { ShownLesson } from "../api/types";
import { PinButton, UnpinButton } from "../briefings/PinButton";
import { projectOf } from "../format";
import { ActionButton } from "../ui/ActionButton";
import { RemoveButton } from "./BulkActions";
import { DecisionButton } from "./DecisionButton";
import { TeachButton } from "./TeachButton";

/** The actions that change what agents are given. */
export function LessonActions({ shown, isProposal }: { shown: ShownLesson; isProposal: boolean }) {
  const { lesson, bank, why, pinned_in = [] } = shown;
  const { routine } = shown.trail;
  if (!isChangeable(shown)) return null;
  const lessons = [{ id: lesson.id, bank, title: lesson.title, project: projectOf(lesson) }];
  return (
    <div class="actions">
      <TeachButton label="Write a correction" bank={bank} draft={lesson} supersedes={[lesson.id]} trail={shown.trail} />
      {why.held && <DecisionButton decision={isProposal ? "accept" : "approve"} {...targetOf(shown)} />}
      {!why.held && routine?.state === "suspended" && <DecisionButton decision="retry" {...targetOf(shown)} />}
      {why.may_decline && <DecisionButton decision="decline" {...targetOf(shown)} />}
      {!why.held && !routine && pinned_in.length === 0 && <PinButton lessons={lessons} />}
      {pinned_in.length > 0 && <UnpinButton id={lesson.id} projects={pinned_in} />}
      <RemoveButton lessons={lessons} />
    </div>
  );
}

/** The actions that change a lesson's reputation. */
export function RatingActions({ shown }: { shown: ShownLesson }) {
  const { node } = useNode();
  if (!isChangeable(shown)) return null;
  const { lesson, bank, why } = shown;
  const rate = async (verdict: "helped" | "hurt") => {
    // Another rating would change nothing but the statistics.
    if (why.votes.some((it) => it.node === node && it.vote === verdict)) return `This site already says it ${verdict}.`;
    await call("rate", { id: lesson.id, bank, verdict });
    return `Recorded that it ${verdict}.`;
  };
  return (
    <div class="actions ratings">
      <ActionButton label="It helped" action={() => rate("helped")} />
      <ActionButton label="It hurt" action={() => rate("hurt")} />
      <DecisionButton decision="endorse" {...targetOf(shown)} />
      <DecisionButton decision="dispute" {...targetOf(shown)} />
    </div>
  );
}

function isChangeable({ standing }: ShownLesson): boolean {
  return may("write") && standing.state !== "withdrawn";
}

function targetOf({ lesson: { id, title, task, applies_when, content, not_when }, bank, trail }: ShownLesson) {
  const text = [title, trail.routine && task, applies_when, content, not_when].filter(Boolean).join("\n");
  return { id, bank, text, isRoutine: Boolean(trail.routine) };
}
