import { useNode } from "../api/node";

/** The first step, for every view that is empty until an agent has worked. */
export function HowToConnect() {
  if (useNode().fleet) {
    return (
      <>
        Run <code>folklore gateway</code>, and give your agents the base URL that it prints.
      </>
    );
  }
  return (
    <>
      For your own agents, run <code>folklore fleet init</code> and then <code>folklore gateway</code>. For a coding
      agent, run <code>folklore install claude-code</code> (or codex, gemini, cursor).
    </>
  );
}
