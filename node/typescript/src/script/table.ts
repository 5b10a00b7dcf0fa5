// The `script` tool for an agent loop of your own.

import { messageOf } from "../errors.js";
import { refuseNamesake, SCRIPT_DESCRIPTION, SCRIPT_NAME, scriptDefinition, scriptParameters } from "./definition.js";
import { type Call, type CallOutcome, runScript, stopForApproval } from "./loop.js";
import { directTools } from "./offer.js";
import { ScriptRoute, type ScriptRouteOptions } from "./route.js";
import { parseArguments, resultText } from "./values.js";

/** Gets a call's arguments, which it must validate as it does a model's. It may be async. */
export type ToolFunction = (input: never, options: { signal: AbortSignal | undefined }) => unknown;

export interface ScriptToolOptions extends ScriptRouteOptions {
  /** The names of the functions before which a script stops, so that the model calls them itself. */
  needsApproval?: readonly string[];
}

export interface ScriptRunOptions {
  /** Those of the model's request. The script can then call only these, within their strict schemas. */
  tools?: readonly object[];
  /** That of the model's request, or a list of the allowed names. */
  toolChoice?: unknown;
  /** No call is made after an abort. */
  signal?: AbortSignal;
}

/**
 * Lets a model call a table of functions from a script, and run the routines that its fleet has learned.
 *
 * Offer `definition` with the other tools. When the model calls it, answer with `await script.run(code)`.
 */
export class ScriptTool {
  readonly name = SCRIPT_NAME;
  readonly description = SCRIPT_DESCRIPTION;
  /** The JSON schema of the arguments: Anthropic's `input_schema`, or Gemini's `parametersJsonSchema`. */
  readonly parameters = scriptParameters();
  /** The tool as Chat Completions and `Memory.run` take it. */
  readonly definition = scriptDefinition();

  readonly #functions: Readonly<Record<string, ToolFunction>>;
  readonly #needsApproval: ReadonlySet<string>;
  readonly #route: ScriptRoute;

  /** @param functions The tools that the model is offered, by name. A result that is no string becomes JSON. */
  constructor(functions: Readonly<Record<string, ToolFunction>>, options: ScriptToolOptions = {}) {
    refuseNamesake(functions);
    this.#functions = functions;
    this.#needsApproval = new Set(options.needsApproval);
    const unknown = this.#needsApproval.difference(new Set(Object.keys(functions)));
    if (unknown.size > 0) {
      throw new TypeError(`needsApproval names no function of the table: ${[...unknown].join(", ")}`);
    }
    this.#route = new ScriptRoute(options);
  }

  /** Runs a script, and returns the text for the model. If Folklore fails, that text lists the calls that were made. */
  async run(code: string, { tools, toolChoice, signal }: ScriptRunOptions = {}): Promise<string> {
    if (typeof code !== "string") {
      return "Error: the script tool needs the argument `code`, which is a string.";
    }
    const names = Object.keys(this.#functions);
    const offered: [string, string | object][] = tools ? directTools(tools) : names.map((name) => [name, name]);
    const offer = { tools: new Map(offered.filter(([name]) => names.includes(name))), toolChoice };
    return runScript(this.#route, { code, offer, signal, makeCall: (call) => this.#call(call, signal) });
  }

  async #call(call: Call, signal: AbortSignal | undefined): Promise<CallOutcome> {
    if (this.#needsApproval.has(call.tool)) {
      return stopForApproval(call);
    }
    let value: unknown;
    try {
      const implementation = this.#functions[call.tool] as ToolFunction;
      value = await implementation.call(this.#functions, parseArguments(call.argumentsJson) as never, { signal });
    } catch (error) {
      return { result: { text: Error.isError(error) ? String(error) : textOf(error), isError: true } };
    }
    return { result: { text: textOf(value), isError: isMcpError(value) } };
  }
}

/** A value whose `toJSON` throws must not make a call that has taken effect look as if it had not been made. */
function textOf(value: unknown): string {
  try {
    return resultText(value);
  } catch (error) {
    return `The call was made, but its result could not be read: ${messageOf(error)}`;
  }
}

function isMcpError(value: unknown): boolean {
  return typeof value === "object" && value !== null && "isError" in value && value.isError === true;
}
