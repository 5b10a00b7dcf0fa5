import { ApiError, call } from "../api/client";
import { useNode } from "../api/node";
import { may } from "../api/session";
import type { LessonRef, RemovalEffect } from "../api/types";
import { number, plural } from "../format";
import { dialog } from "../ui/Dialog";
import { Prose } from "../ui/Prose";

const LISTED_TITLES = 8;

const REMOVALS: Record<RemovalEffect, string> = {
  withdrawn: "removed for all members",
  forgotten: "erased from this site",
  kept: "kept",
  "already-removed": "already removed",
};

export interface BulkProps {
  lessons: LessonRef[];
  onDone?: () => void;
}

/** What a dialog is about to change. A live list can move under the pointer. */
export function Titles({ lessons }: BulkProps) {
  return (
    <ul class="titles">
      {lessons.slice(0, LISTED_TITLES).map(({ id, bank, title }) => (
        <li key={bank + id}>
          <Prose text={title} />
        </li>
      ))}
      {lessons.length > LISTED_TITLES && <li>and {number(lessons.length - LISTED_TITLES)} more</li>}
    </ul>
  );
}

/** Changes the lessons one by one, and goes on after a refusal. The change must be safe to repeat. */
export async function changeEach(
  verb: string,
  { lessons, onDone }: BulkProps,
  change: (lesson: LessonRef) => Promise<unknown>,
): Promise<string> {
  const refusals: string[] = [];
  for (const lesson of lessons) {
    await change(lesson).catch((error: unknown) => {
      if (!(error instanceof ApiError) || lessons.length === 1) throw error;
      refusals.push(`“${lesson.title}”: ${error.message}`);
    });
  }
  const done = `${verb} ${plural(lessons.length - refusals.length, "lesson")}`;
  if (refusals.length) throw new ApiError(`${done}, but not ${number(refusals.length)}, such as ${refusals[0]}`);
  onDone?.();
  return `${done}.`;
}

export function RemoveButton({ lessons, onDone }: BulkProps) {
  const { bank } = useNode();
  const submit = async (field: (name: string) => string) => {
    const ids = lessons.map((lesson) => lesson.id);
    const { removed, left = [] } = await call("lessons/remove", { ids, bank, reason: field("reason") });
    onDone?.();
    const outcomes = Object.entries(REMOVALS).flatMap(([effect, text]) => {
      const count = new Set(removed.filter((it) => it.effect === effect).map((it) => it.id)).size;
      return count ? [`${plural(count, "lesson")} ${text}.`] : [];
    });
    return [...outcomes, ...left.map((place) => `But ${place}.`)].join(" ");
  };
  const body = (
    <>
      <Titles lessons={lessons} />
      <p>
        Your agents stop getting these and their duplicates. A lesson that you taught, or whose bank you moderate, is
        withdrawn for all members. For a teammate's lesson, the bank's moderators decide.
      </p>
      <label>
        Reason (optional)
        <input name="reason" />
      </label>
    </>
  );
  const title = `Remove ${plural(lessons.length, "lesson")}?`;
  return <button onClick={() => dialog.set({ title, body, submitLabel: "Remove", submit })}>Remove</button>;
}

export function EndorseAllButton(props: BulkProps) {
  if (!may("admin")) return null;
  const open = () =>
    dialog.set({
      title: `Endorse ${plural(props.lessons.length, "lesson")}?`,
      body: (
        <>
          <Titles {...props} />
          <p>You vouch for them to all members. A lesson that is pending review still needs approval.</p>
        </>
      ),
      submitLabel: "Endorse",
      submit: () => changeEach("Endorsed", props, ({ id, bank }) => call("endorse", { id, bank })),
    });
  return <button onClick={open}>Endorse</button>;
}
