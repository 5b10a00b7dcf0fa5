import { call } from "../api/client";
import { may } from "../api/session";
import type { Draft, LessonKind, Taught, Trail } from "../api/types";
import { plural, projectOf } from "../format";
import { lessonHref } from "../router";
import { dialog } from "../ui/Dialog";
import { isRoutine, LessonFields } from "./LessonFields";
import { usingPlace } from "./PartOwner";
import { allSuperseded, lastTaught } from "./TeachResult";
import { TRIGGERS_TAG } from "./triggers";

/** The tags by which the daemon records what a lesson replaces. */
const HISTORY_TAGS = ["supersedes:", "proposes:", "folds:", "restored:"];

interface Props {
  label: string;
  bank?: string;
  draft?: Partial<Draft>;
  /** The ids of the lessons to replace. */
  supersedes?: string[];
  /** That of the lesson to replace. It says whose part that is. */
  trail?: Trail;
}

export function TeachButton({ label, bank, draft = {}, supersedes, trail }: Props) {
  if (!may("write")) return null;
  const submit = async (field: (name: string) => string) => {
    const project = field("project").trim();
    const keepsProject = project === (projectOf(draft) ?? "");
    const taught = await call("teach", {
      kind: field("kind") as LessonKind,
      title: field("title"),
      applies_when: field("applies_when"),
      not_when: field("not_when"),
      content: field("content"),
      task: isRoutine(draft) ? field("task") : (draft.task ?? ""),
      domain: draft.domain ?? "",
      tags: inheritedTags(draft.tags ?? [], keepsProject),
      when: field("when")
        .split("\n")
        .map((line) => line.trim())
        .filter(Boolean),
      project: keepsProject ? undefined : project || undefined,
      bank: field("bank") || undefined,
      supersedes: supersedes?.join(","),
    });
    location.hash = lessonHref(taught.merged_into ?? taught.id, taught.bank);
    lastTaught.set(taught);
    return outcome(taught);
  };
  const body = (
    <>
      {supersedes && (
        <p>
          This text replaces {supersedes.length > 1 ? `the ${supersedes.length} lessons` : "the lesson"} for all members
          of the bank. No author loses trust by that.
        </p>
      )}
      {trail?.place && <p class="notice info">It changes for every agent that {usingPlace(trail.place)}.</p>}
      {!trail?.place && trail?.agent_name && <p>It belongs to agent {trail.agent_name}.</p>}
      <LessonFields draft={draft} bank={bank} />
    </>
  );
  return <button onClick={() => dialog.set({ title: label, body, submitLabel: "Save", submit })}>{label}</button>;
}

/** The tags that a correction takes from the old lesson. */
function inheritedTags(tags: string[], keepsProject: boolean): string[] {
  // A `fix:` tag identifies the old advice, and would make the correction count as a duplicate of it.
  const dropped = ["fix:", ...HISTORY_TAGS, ...(keepsProject ? [] : ["project:"])];
  return tags.filter((tag) => tag !== TRIGGERS_TAG && !dropped.some((prefix) => tag.startsWith(prefix)));
}

function outcome(taught: Taught): string {
  const superseded = allSuperseded(taught);
  const replaced = superseded.filter(({ effect }) => effect === "withdrawn");
  if (replaced.length > 0) return `Saved the correction. It replaces ${plural(replaced.length, "lesson")}.`;
  if (superseded.length > 0) return "No lesson is replaced so far.";
  if (taught.state === "withdrawn") return "This text was removed or replaced earlier, so agents do not get it.";
  if (taught.echo) return "This lesson was just added to an agent's prompt, so repeating it is no confirmation.";
  return taught.confirmed ? "The project already has this lesson, so it was confirmed." : "Saved the lesson.";
}
