import type { Taught } from "../api/types";
import { lessonHref } from "../router";
import { Store, useStore } from "../store";
import { Card } from "../ui/Card";
import { Prose } from "../ui/Prose";

/** The reply to the latest `teach`. The lesson's page shows it, because a toast is too brief for reading lessons. */
export const lastTaught = new Store<Taught | null>(null);

export function TeachResult({ id }: { id: string }) {
  const taught = useStore(lastTaught);
  if (!taught || (taught.merged_into ?? taught.id) !== id) return null;
  const { closest = [], bank } = taught;
  const warnings = warningsOf(taught);
  if (warnings.length === 0 && closest.length === 0) return null;
  return (
    <Card title="Just saved" aside={<button onClick={() => lastTaught.set(null)}>Dismiss</button>}>
      {warnings.map((text) => (
        <p key={text} class="notice warn">
          {text}
        </p>
      ))}
      {closest.length > 0 && (
        <>
          <p>These lessons are the closest. If one is now wrong, correct or remove it.</p>
          <ul class="rows">
            {closest.map((lesson) => (
              <li key={lesson.id}>
                <a href={lessonHref(lesson.id, bank)}>
                  <Prose text={lesson.content} />
                </a>
              </li>
            ))}
          </ul>
        </>
      )}
    </Card>
  );
}

function warningsOf({ held, redacted, ignored_phrases = [], unstored_phrases = [], warning }: Taught): string[] {
  const warnings = ignored_phrases.map((phrase) => `The phrase “${phrase}” is too general, and was ignored.`);
  for (const phrase of unstored_phrases) {
    warnings.push(`The known lesson lacks the phrase “${phrase}”. Write a correction to add it.`);
  }
  if (held) warnings.push(`It is held until you approve it: it ${held}.`);
  if (redacted.length > 0) {
    warnings.push(`Part of the text was redacted (${redacted.map((it) => it.rule).join(", ")}). Check what remains.`);
  }
  if (warning) warnings.push(warning);
  return warnings;
}
