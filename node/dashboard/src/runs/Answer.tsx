import type { RunDetail } from "../api/types";
import { Card } from "../ui/Card";
import { SideBySide } from "../ui/ChangedWords";
import { LongText } from "../ui/LongText";

/** The agent's answer, beside the right one if the grade has that. */
export function Answer({ detail: { answer, comparison } }: { detail: RunDetail }) {
  if (!comparison) {
    return <Card title="Answer">{answer ? <LongText text={answer} /> : <p class="meta">None was recorded.</p>}</Card>;
  }
  const { diff, equal, json } = comparison;
  const note = (
    <span class="meta">
      {equal ? "No differences" : "Differences are marked"}
      {json && ", ignoring layout and key order"}
    </span>
  );
  return (
    <Card title="Answer" aside={note}>
      <div class={json ? "json" : undefined}>
        <SideBySide words={diff} labels={["The agent's answer", "The right answer"]} verbatim />
      </div>
      {json && (
        <details>
          <summary>The answer as the agent wrote it</summary>
          <pre>{answer}</pre>
        </details>
      )}
    </Card>
  );
}
