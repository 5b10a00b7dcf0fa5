// The loop behind every `script` tool. Folklore runs the code, and the loop makes the calls that it asks for.

import { FolkloreError, messageOf, warn } from "../errors.js";
import { clip } from "../text.js";
import type { Offer } from "./offer.js";
import type { ScriptRequest, ScriptResponse, ScriptRoute } from "./route.js";
import { parseArguments } from "./values.js";

const MAX_ARGUMENT_BYTES = 300;
const MAX_LAST_RESULTS_BYTES = 40_000;

export interface Call {
  /** Unique among all scripts' calls. */
  id: string;
  tool: string;
  /** `JSON.parse` changes none of its numbers. */
  argumentsJson: string;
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
  offer: Offer;
  /** Must not throw, because only it knows whether the call was made. */
  makeCall: (call: Call) => Promise<CallOutcome>;
  signal?: AbortSignal | undefined;
}

interface MadeCall {
  round: number;
  call: Call;
  result: CallResult;
}

interface Round {
  answered: MadeCall[];
  notMade: Call[];
  stop?: string | undefined;
}

export function stopForApproval({ tool }: Call): CallOutcome {
  return { stop: `${tool} needs approval, which a script cannot ask for. Make that call yourself.` };
}

/** Returns the text for the model, also if Folklore fails. No request and no call is ever repeated. */
export async function runScript(route: ScriptRoute, script: Script): Promise<string> {
  const made: MadeCall[] = [];
  let notMade: Call[] = [];
  const { tools, toolChoice } = script.offer;
  let request = { code: script.code, tools: [...tools.values()], tool_choice: toolChoice } as ScriptRequest;
  for (let round = 1; ; round++) {
    let response: ScriptResponse;
    try {
      response = await route.post(request, script.signal);
      if (typeof response.text === "string") {
        return response.text;
      }
      if (request.stop || response.round !== round || !hasOfferedCalls(response, script.offer)) {
        throw new FolkloreError("failed", "its response is not the next round of calls of the offered tools");
      }
    } catch (error) {
      if (script.signal?.aborted) {
        return accountOfFailure(interruption(script.signal), made, notMade);
      }
      warn(`A script stopped, and the agent continues without it: ${messageOf(error)}`);
      const reason = `Folklore could not run it: ${messageOf(error)}\n${request.stop ?? ""}`.trim();
      return accountOfFailure(reason, made, notMade);
    }
    const { answered, stop, ...rest } = await makeRound(script, response);
    notMade = rest.notMade;
    made.push(...answered);
    const results = answered.map(({ result }) => ({ text: result.text, is_error: result.isError }));
    request = { script: response.script, round, results, stop };
  }
}

function hasOfferedCalls({ calls }: ScriptResponse, { tools }: Offer): boolean {
  const isOffered = (call: ScriptResponse["calls"][number]) =>
    tools.has(call.tool) && typeof call.arguments_json === "string";
  return Array.isArray(calls) && calls.length > 0 && calls.every(isOffered);
}

async function makeRound({ makeCall, signal }: Script, { script, round, ...response }: ScriptResponse): Promise<Round> {
  const calls = response.calls.map((call, position) => ({
    id: `script_${script}_${round}_${position}`,
    tool: call.tool,
    argumentsJson: call.arguments_json,
  }));
  const answered: MadeCall[] = [];
  let stop: string | undefined;
  for (const call of calls) {
    if (stop || signal?.aborted) {
      break;
    }
    const outcome = refusalOfInexact(call) ?? (await makeCall(call));
    if (outcome.result) {
      answered.push({ round, call, result: outcome.result });
    }
    stop = outcome.stop;
  }
  stop ??= signal?.aborted ? interruption(signal) : undefined;
  return { answered, notMade: calls.slice(answered.length), stop };
}

function refusalOfInexact({ tool, argumentsJson }: Call): CallOutcome | undefined {
  try {
    parseArguments(argumentsJson);
    return undefined;
  } catch (error) {
    return { stop: `${tool} was not called, because ${messageOf(error)}. Pass it as a string if the tool takes one.` };
  }
}

function interruption(signal: AbortSignal): string {
  return `it was interrupted: ${messageOf(signal.reason)}`;
}

/** Says all that the model needs to go on without repeating a call, when Folklore cannot. */
function accountOfFailure(reason: string, made: MadeCall[], notMade: Call[]): string {
  const lines = [`The script stopped: ${reason}`];
  if (made.length === 0) {
    lines.push("No call was made.");
  } else {
    lines.push("These calls were made, and have taken effect unless they failed:", ...made.map(describe));
    const lastRound = made.filter(({ round }) => round === made.at(-1)?.round);
    const shareBytes = Math.floor(MAX_LAST_RESULTS_BYTES / lastRound.length);
    lines.push("The results of the last round:", ...lastRound.map(({ result }) => clip(result.text, shareBytes)));
  }
  if (notMade.length > 0) {
    lines.push("These were next, and were not made:", ...notMade.map((call) => `- ${call.tool} ${call.argumentsJson}`));
  }
  lines.push("Go on with your other tools, and do not repeat a call that has taken effect.");
  return lines.join("\n").toWellFormed();
}

function describe({ call, result }: MadeCall): string {
  const shown = clip(call.argumentsJson, MAX_ARGUMENT_BYTES).replaceAll("\n", " ");
  return `- ${call.tool} ${shown}${result.isError ? " (failed)" : ""}`;
}
