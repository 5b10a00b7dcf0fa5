// The loop behind every `script` tool. Folklore runs the code, and the loop makes the calls that it asks for.

import { FolkloreError, messageOf, warn } from "../errors.js";
import { clip } from "../text.js";
import type { ScriptRequest, ScriptResponse, ScriptRoute } from "./route.js";

const MAX_ARGUMENT_BYTES = 300;
const MAX_LAST_RESULTS_BYTES = 40_000;

export interface Call {
  /** Unique among all scripts' calls. */
  id: string;
  tool: string;
  arguments: Record<string, unknown>;
}

export interface CallResult {
  /** What the model would have read. */
  text: string;
  isError: boolean;
}

/** What became of a call: it has a result, it ends the script, or both. */
export interface CallOutcome {
  result?: CallResult;
  /** Tells the model why the script has ended here. */
  stop?: string;
}

export interface Script {
  code: string;
  /** The names of the tools that it may call. */
  tools: string[];
  /** Must not throw, because only it knows whether the call was made. */
  makeCall: (call: Call) => Promise<CallOutcome>;
  signal?: AbortSignal | undefined;
}

interface MadeCall {
  round: number;
  call: Call;
  result: CallResult;
}

export function stopForApproval({ tool }: Call): CallOutcome {
  return { stop: `${tool} needs approval, which a script cannot ask for. Make that call yourself.` };
}

/** Returns the text for the model, also if Folklore fails. No request and no call is ever repeated. */
export async function runScript(route: ScriptRoute, script: Script): Promise<string> {
  const made: MadeCall[] = [];
  let request: ScriptRequest = { code: script.code, tools: script.tools };
  for (let round = 1; ; round++) {
    let response: ScriptResponse;
    try {
      response = await route.post(request, script.signal);
      if (typeof response.text === "string") {
        return response.text;
      }
      if (request.stop || response.round !== round || !hasOfferedCalls(response, script.tools)) {
        throw new FolkloreError("failed", "its response is not the next round of calls of the offered tools");
      }
    } catch (error) {
      if (script.signal?.aborted) {
        return accountOfFailure(interruption(script.signal), made);
      }
      warn(`A script stopped, and the agent continues without it: ${messageOf(error)}`);
      return accountOfFailure(`Folklore could not run it: ${messageOf(error)}\n${request.stop ?? ""}`.trim(), made);
    }
    const { answered, stop } = await makeRound(script, response);
    made.push(...answered);
    const results = answered.map(({ result }) => ({ text: result.text, is_error: result.isError }));
    request = { script: response.script, round, results, stop };
  }
}

function hasOfferedCalls({ calls }: ScriptResponse, tools: string[]): boolean {
  const isOffered = (call: ScriptResponse["calls"][number]) =>
    tools.includes(call.tool) && typeof call.arguments === "object" && call.arguments !== null;
  return Array.isArray(calls) && calls.length > 0 && calls.every(isOffered);
}

async function makeRound(
  { makeCall, signal }: Script,
  { script, round, calls }: ScriptResponse,
): Promise<{ answered: MadeCall[]; stop?: string }> {
  const answered: MadeCall[] = [];
  for (const [position, asked] of calls.entries()) {
    if (signal?.aborted) {
      break;
    }
    const call = { ...asked, id: `script_${script}_${round}_${position}` };
    // The account shows the arguments as the script gave them, whatever the tool does to its copy.
    const { result, stop } = await makeCall(structuredClone(call));
    if (result) {
      answered.push({ round, call, result });
    }
    if (stop) {
      return { answered, stop };
    }
  }
  return { answered, stop: signal?.aborted ? interruption(signal) : undefined };
}

function interruption(signal: AbortSignal): string {
  return `it was interrupted: ${messageOf(signal.reason)}`;
}

/** Says all that the model needs to go on without repeating a call, when Folklore cannot. */
function accountOfFailure(reason: string, made: MadeCall[]): string {
  const lines = [`The script stopped: ${reason}`];
  if (made.length === 0) {
    lines.push("No call was made.");
  } else {
    lines.push("These calls were made, and have taken effect unless they failed:", ...made.map(describe));
    const lastRound = made.filter(({ round }) => round === made.at(-1)?.round);
    const shareBytes = Math.floor(MAX_LAST_RESULTS_BYTES / lastRound.length);
    lines.push("The results of the last round:", ...lastRound.map(({ result }) => clip(result.text, shareBytes)));
  }
  lines.push("Go on with your other tools, and do not repeat a call that has taken effect.");
  return lines.join("\n");
}

function describe({ call, result }: MadeCall): string {
  const shown = clip(JSON.stringify(call.arguments), MAX_ARGUMENT_BYTES).replaceAll("\n", " ");
  return `- ${call.tool} ${shown}${result.isError ? " (failed)" : ""}`;
}
