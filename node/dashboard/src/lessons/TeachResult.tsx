import type { RelatedLesson, Superseded, Taught } from "../api/types";
import { lessonHref } from "../router";
import { Store, useStore } from "../store";
import { Card } from "../ui/Card";
import { Prose } from "../ui/Prose";

/** As many as an agent is shown. */
const SHORT_ID_CHARS = 16;

/** The reply to the latest `teach`. The lesson's page shows it, because a toast is too brief for reading lessons. */
export const lastTaught = new Store<Taught | null>(null);

export function allSuperseded({ superseded, also_superseded = [] }: Taught): Superseded[] {
  return superseded ? [superseded, ...also_superseded] : [];
}

export function TeachResult({ id }: { id: string }) {
  const taught = useStore(lastTaught);
  if (!taught || (taught.merged_into ?? taught.id) !== id) return null;
  const { closest = [], rivals = [], folded = [], bank } = taught;
  const warnings = warningsOf(taught);
  if ([warnings, closest, rivals, folded].every((list) => list.length === 0)) return null;
  return (
    <Card title="Just saved" aside={<button onClick={() => lastTaught.set(null)}>Dismiss</button>}>
      {warnings.map((text) => (
        <p key={text} class="notice warn">
          {text}
        </p>
      ))}
      <Related
        lessons={rivals}
        bank={bank}
        lead="These correct the same lesson. Agents get them beside yours until you settle the conflict under Review."
      />
      <Related
        lessons={folded}
        bank={bank}
        lead="These seem to repeat what you corrected, so agents no longer get them unasked."
      />
      <Related
        lessons={closest}
        bank={bank}
        lead="These lessons are the closest. If one is now wrong, correct or remove it."
      />
    </Card>
  );
}

function Related({ lead, lessons, bank }: { lead: string; lessons: RelatedLesson[]; bank: Taught["bank"] }) {
  if (lessons.length === 0) return null;
  return (
    <>
      <p>{lead}</p>
      <ul class="rows">
        {lessons.map((lesson) => (
          <li key={lesson.id}>
            <a href={lessonHref(lesson.id, bank)}>
              <Prose text={lesson.content} />
            </a>
          </li>
        ))}
      </ul>
    </>
  );
}

function warningsOf(taught: Taught): string[] {
  const { held, redacted, ignored_phrases = [], unstored_phrases = [], warning } = taught;
  const warnings = ignored_phrases.map((phrase) => `The phrase “${phrase}” is too general, and was ignored.`);
  for (const phrase of unstored_phrases) {
    warnings.push(`The known lesson lacks the phrase “${phrase}”. Write a correction to add it.`);
  }
  for (const { id, reason } of allSuperseded(taught)) {
    if (reason) warnings.push(`The old lesson ${id.slice(0, SHORT_ID_CHARS)} is unchanged: ${reason}.`);
  }
  if (held) warnings.push(`It is pending review: it ${held}.`);
  if (redacted.length > 0) {
    warnings.push(`Part of the text was redacted (${redacted.map((it) => it.rule).join(", ")}). Check what remains.`);
  }
  if (taught.dropped_characters) {
    const codePoints = taught.dropped_characters.join(", ");
    warnings.push(`Invisible characters were dropped (${codePoints}), because a lesson cannot hold them.`);
  }
  if (warning) warnings.push(warning);
  return warnings;
}
