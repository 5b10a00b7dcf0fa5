import { call } from "../api/client";
import { useNode } from "../api/node";
import { may } from "../api/session";
import type { ShownLesson } from "../api/types";
import { PinButton } from "../briefings/PinButton";
import { projectOf } from "../format";
import { ActionButton } from "../ui/ActionButton";
import { RemoveButton } from "./BulkActions";
import { DecisionButton } from "./DecisionButton";
import { TeachButton } from "./TeachButton";

export function LessonActions({ shown: { lesson, bank, standing, why } }: { shown: ShownLesson }) {
  const { node } = useNode();
  if (!may("write") || standing.state === "withdrawn") return null;
  const { id, title, applies_when, content, not_when } = lesson;
  const target = { id, bank, text: [title, applies_when, content, not_when].filter(Boolean).join("\n") };
  const lessons = [{ id, bank, title, project: projectOf(lesson) }];
  const rate = async (verdict: "helped" | "hurt") => {
    // Another rating would change nothing but the statistics.
    if (why.votes.some((it) => it.node === node && it.vote === verdict)) return `This node already says it ${verdict}.`;
    await call("rate", { id, bank, verdict });
    return `Recorded that it ${verdict}.`;
  };
  return (
    <div class="actions">
      <ActionButton label="It helped" action={() => rate("helped")} />
      <ActionButton label="It hurt" action={() => rate("hurt")} />
      <TeachButton label="Write a correction" bank={bank} draft={lesson} supersedes={[id]} />
      {why.held ? <DecisionButton decision="approve" {...target} /> : <PinButton lessons={lessons} />}
      <DecisionButton decision="endorse" {...target} />
      <DecisionButton decision="dispute" {...target} />
      <RemoveButton lessons={lessons} />
    </div>
  );
}
