import { call } from "../api/client";
import { may } from "../api/session";
import type { Draft, Taught } from "../api/types";
import { projectOf } from "../format";
import { lessonHref } from "../router";
import { dialog } from "../ui/Dialog";
import { LessonFields } from "./LessonFields";
import { lastTaught } from "./TeachResult";
import { TRIGGERS_TAG } from "./triggers";

const EFFECTS = {
  withdrawn: "Saved the correction and withdrew the old lesson.",
  "rated-hurt": "Saved the correction. The old lesson has another author, so it was rated harmful, not withdrawn.",
  unchanged: "The old lesson stays: the correction is the same, or cannot be recalled yet.",
};

interface Props {
  label: string;
  bank?: string;
  draft?: Partial<Draft>;
  /** The id of the lesson to correct. */
  supersedes?: string;
}

export function TeachButton({ label, bank, draft = {}, supersedes }: Props) {
  if (!may("write")) return null;
  const submit = async (field: (name: string) => string) => {
    const project = field("project").trim();
    const keepsProject = project === (projectOf(draft) ?? "");
    const taught = await call("teach", {
      kind: field("kind"),
      title: field("title"),
      applies_when: field("applies_when"),
      not_when: field("not_when"),
      content: field("content"),
      task: draft.task ?? "",
      domain: draft.domain ?? "",
      tags: inheritedTags(draft.tags ?? [], keepsProject),
      when: field("when")
        .split("\n")
        .map((line) => line.trim())
        .filter(Boolean),
      project: keepsProject ? undefined : project || undefined,
      bank: field("bank") || undefined,
      supersedes,
    });
    location.hash = lessonHref(taught.merged_into ?? taught.id, taught.bank);
    lastTaught.set(taught);
    return outcome(taught);
  };
  const body = <LessonFields draft={draft} bank={bank} />;
  return <button onClick={() => dialog.set({ title: label, body, submitLabel: "Save", submit })}>{label}</button>;
}

/** The tags that a correction takes from the old lesson. */
function inheritedTags(tags: string[], keepsProject: boolean): string[] {
  // A `fix:` tag identifies the old advice, and would make the correction count as a duplicate of it.
  const dropped = keepsProject ? ["fix:"] : ["fix:", "project:"];
  return tags.filter((tag) => tag !== TRIGGERS_TAG && !dropped.some((prefix) => tag.startsWith(prefix)));
}

function outcome({ superseded, confirmed }: Taught): string {
  if (superseded) return EFFECTS[superseded.effect];
  return confirmed ? "The project already has this lesson, so it was confirmed." : "Saved the lesson.";
}
