import type { ComponentChildren } from "preact";
import type { Step } from "../api/types";
import { href } from "../router";

/** The action under which a user's message is recorded. */
const USER_TURN = "respond:";

/** The children stand above the step. */
export function StepItem({ step, children }: { step: Step; children?: ComponentChildren }) {
  const { n, think, action, observation, error, is_inner } = step;
  const isUserTurn = action === USER_TURN;
  return (
    <li class={is_inner ? "stack tight inner" : "stack tight"}>
      {children}
      <div class="row">
        <strong class="count">{n}</strong>
        <div class="grow stack tight">
          {is_inner ? <p class="meta">Called by the script</p> : think && <p class="verbatim">{think}</p>}
          {isUserTurn ? <p class="notice info verbatim">User: {observation}</p> : action && <pre>{action}</pre>}
          {error && (
            <p class="notice bad heading">
              <samp>{error}</samp>
              <a href={href("lessons", { q: error })}>Find a fix</a>
            </p>
          )}
          {observation && !isUserTurn && (
            <details>
              <summary>Output</summary>
              <pre>{observation}</pre>
            </details>
          )}
        </div>
      </div>
    </li>
  );
}
