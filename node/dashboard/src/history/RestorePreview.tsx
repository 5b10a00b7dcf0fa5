import type { RestoreChange, RestoreRequest } from "../api/types";
import { useQuery } from "../api/useQuery";
import { plural, sentence } from "../format";
import { ChangedWords } from "../ui/ChangedWords";
import { Loaded } from "../ui/Loaded";
import { Prose } from "../ui/Prose";

/** The form's field with the request that makes exactly the changes shown. */
export const CONFIRMATION = "confirmation";

/** Not polled, so that nobody confirms a plan unseen. The daemon refuses a stale one, and the preview then reloads. */
export function RestorePreview({ request }: { request: RestoreRequest }) {
  return (
    <Loaded query={useQuery("lessons/restore", request, { live: false })}>
      {({ plan, changes, warnings }) => (
        <>
          {warnings.map((warning) => (
            <p key={warning} class="notice warn">
              <Prose text={sentence(warning)} />
            </p>
          ))}
          {changes.map((change, index) => (
            <div key={index} class="stack tight">
              <p>
                <strong>
                  <Prose text={change.title} />
                </strong>{" "}
                {effect(change)}
              </p>
              <ChangedWords words={change.words} labels={["Now", "After going back"]} isCode={change.is_routine} />
            </div>
          ))}
          {changes.length === 0 ? (
            <p class="notice info">Going back would change nothing.</p>
          ) : (
            <p class="meta">
              Every site gets this, also one that is away now. It appears in the history, where you can undo it.
              <input type="hidden" name={CONFIRMATION} value={JSON.stringify({ ...request, confirm: plan })} />
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}

function effect({ restored, ended }: RestoreChange): string {
  if (restored.length === 0) return "will be removed.";
  if (ended.length === 0) return "will be brought back.";
  return restored.length > 1 ? `will be split into ${plural(restored.length, "rule")}.` : "will get its earlier text.";
}
