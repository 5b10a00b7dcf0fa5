import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { RoutineStep, RunDetail, ShownLesson } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural } from "../format";
import { PartOwner } from "../lessons/PartOwner";
import { lessonHref } from "../router";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { LongText } from "../ui/LongText";
import { PAGE, Pager } from "../ui/Pager";
import { Prose } from "../ui/Prose";
import { ExampleRow } from "./RunLessons";

/** The lessons that a run got, as it got them. The routines that it called come first. The children are the empty state. */
export function GivenLessons({ detail, children }: { detail: RunDetail; children: ComponentChildren }) {
  const { given, given_examples, routine_steps } = detail;
  const [offset, setOffset] = useState(0);
  const stepsOf = (id: string) => routine_steps.filter(({ routine }) => routine === id);
  const ids = given.toSorted((one, other) => Math.sign(stepsOf(other).length) - Math.sign(stepsOf(one).length));
  return (
    <Card title="Added to the prompt">
      {ids.length + given_examples.length === 0 && <p class="meta">{children}</p>}
      <ul class="rows">
        {ids.slice(offset, offset + PAGE).map((id) => (
          <GivenLesson key={id} id={id} steps={stepsOf(id)} />
        ))}
        {given_examples.map((example) => (
          <ExampleRow key={example.id} example={example} />
        ))}
      </ul>
      <Pager offset={offset} total={ids.length} onChange={setOffset} />
    </Card>
  );
}

function GivenLesson({ id, steps }: { id: string; steps: RoutineStep[] }) {
  // A lesson's text never changes, so it is not polled.
  const { data: shown, error } = useQuery("show", { id, why: true, offset: 0, limit: 0 }, { live: false });
  if (!shown)
    return (
      <li aria-busy={!error}>
        <a href={lessonHref(id)}>{error ? `${id} (not available here)` : id}</a>
      </li>
    );
  const { lesson, trail } = shown;
  return (
    <li class="stack tight">
      <p class="actions">
        <a href={lessonHref(id)}>
          <Prose text={lesson.title} />
        </a>
        {trail.routine && <Badge state="routine" />}
        {steps.length > 0 && <Badge state={calledIn(steps)} like="active" />}
        <Successor shown={shown} />
      </p>
      <p class="meta">
        <PartOwner trail={trail} />
      </p>
      {steps.map(
        ({ step, error }) =>
          error && (
            <p key={step} class="notice bad">
              Step {step}: <samp>{error}</samp>
            </p>
          ),
      )}
      {trail.routine ? (
        <>
          <LongText text={lesson.task} />
          <details>
            <summary>Code, {plural(lesson.content.trimEnd().split("\n").length, "line")}</summary>
            <pre class="code">{lesson.content}</pre>
          </details>
        </>
      ) : (
        lesson.content !== lesson.title && <LongText text={lesson.content} />
      )}
    </li>
  );
}

function calledIn(steps: RoutineStep[]): string {
  return steps.length === 1 ? `called in step ${steps[0]?.step}` : `called in ${steps.length} steps`;
}

/** Shows nothing for a lesson that agents still get. */
function Successor({ shown: { replaced_by, standing, bank } }: { shown: ShownLesson }) {
  if (!replaced_by) return standing.state === "withdrawn" ? <Badge state="withdrawn since" like="held" /> : null;
  return (
    <>
      <Badge state="replaced since" like="held" />
      <a href={lessonHref(replaced_by, bank)}>Current version</a>
    </>
  );
}
