// Adds the script tool to a call's options, and decides which tools a script may call.

import { asSchema, dynamicTool, jsonSchema, type LanguageModel, type ModelMessage, type Tool, type ToolSet } from "ai";

import { warn } from "../errors.js";
import { refuseNamesake, SCRIPT_DESCRIPTION, SCRIPT_NAME, scriptParameters } from "../script/definition.js";
import { runScript } from "../script/loop.js";
import type { Offer } from "../script/offer.js";
import { resultText } from "../script/values.js";
import { makeInnerCall } from "./inner-call.js";
import { allowedNames, mergedOptions } from "./tool-choice.js";
import type { CallOptions, CallSetup, Step } from "./types.js";

const DIRECT_CALLER = "AI_SDK_DIRECT_TOOL_CALL";
const TOOL_SEARCH = Symbol.for("vercel.ai.toolSearch");
const UNKNOWN_MIDDLEWARE =
  "the model may have middleware, which would not see a script's calls: " +
  "give withScript those that check tool calls as `middleware`, or `middleware: []` if none does";

export function addScriptTool(options: CallOptions, setup: CallSetup): CallOptions {
  const tools = options.tools ?? {};
  refuseNamesake(tools);
  if (!setup.middleware && mayHaveMiddleware(options.model)) {
    throw new TypeError(UNKNOWN_MIDDLEWARE);
  }
  if (Object.keys(tools).length === 0) {
    return options;
  }
  const onModelCall = options.onLanguageModelCallStart ?? options.experimental_onLanguageModelCallStart;
  let step = stepBeforeFirstRequest(options);
  return {
    ...options,
    tools: { ...tools, [SCRIPT_NAME]: scriptTool(options, setup, () => step) },
    activeTools: andScript(options.activeTools),
    prepareStep: async (before) => {
      if (step.tripwire) {
        throw step.tripwire.error;
      }
      const prepared = await options.prepareStep?.(before);
      step = {
        model: prepared?.model ?? before.model,
        instructions: prepared?.instructions ?? prepared?.system ?? before.instructions,
        runtimeContext: prepared?.runtimeContext ?? before.runtimeContext,
        toolsContext: prepared?.toolsContext ?? before.toolsContext,
        providerOptions: mergedOptions(options.providerOptions, prepared?.providerOptions),
        toolChoice: prepared?.toolChoice ?? options.toolChoice,
        // A request may also declare inactive tools that its history refers to.
        offered: prepared?.activeTools ?? options.activeTools ?? Object.keys(tools),
      };
      return { ...prepared, activeTools: andScript(prepared?.activeTools) };
    },
    onLanguageModelCallStart: (event) => {
      const declared = new Set(event.tools?.map((tool) => tool.name));
      const offered = step.offered?.filter((name) => declared.has(name));
      step = { ...step, callId: event.callId, provider: event.provider, offered };
      return onModelCall?.(event);
    },
  };
}

/** A script that a person has approved runs before the next request, and so before `prepareStep` has chosen any tools. */
function stepBeforeFirstRequest(options: CallOptions): Step {
  const { model, runtimeContext, toolsContext, providerOptions, toolChoice, tools = {} } = options;
  const loaded = (options.activeTools ?? Object.keys(tools)).filter((name) => !tools[name]?.deferLoading);
  const offered = options.prepareStep ? undefined : loaded;
  const instructions = options.instructions ?? options.system;
  const provider = typeof model === "string" ? undefined : model.provider;
  return { model, provider, instructions, runtimeContext, toolsContext, providerOptions, toolChoice, offered };
}

/** A step without tools stays without. */
function andScript(activeTools: readonly string[] | undefined): readonly string[] | undefined {
  return activeTools?.length ? [...activeTools, SCRIPT_NAME] : activeTools;
}

/** It is a dynamic tool, because the types of the call's results do not know it. */
function scriptTool(options: CallOptions, setup: CallSetup, currentStep: () => Step): Tool {
  const made: ModelMessage[] = [];
  // Scripts of one step run side by side. Their calls take turns, so that a check which counts calls sees them all.
  let latestCall: Promise<unknown> = Promise.resolve();
  return dynamicTool({
    description: SCRIPT_DESCRIPTION,
    inputSchema: jsonSchema(scriptParameters(), { validate: validateInput }),
    execute: async (input, execution) => {
      const step = currentStep();
      if (!setup.middleware && mayHaveMiddleware(step.model)) {
        warn(`A script was not run, because ${UNKNOWN_MIDDLEWARE}`);
        return "Scripts cannot run in this step, and no call was made. Go on with your other tools.";
      }
      if (!step.offered) {
        return "The script was not run, because the tools of its step are no longer known. Call your other tools.";
      }
      const tools = callableTools(options, step.offered, setup.exclude);
      return runScript(setup.route, {
        code: (input as { code: string }).code,
        offer: await offerOf(tools, step),
        signal: execution.abortSignal,
        makeCall: (call) => {
          const outcome = latestCall.then(() => makeInnerCall(call, { options, setup, step, tools, made, execution }));
          latestCall = outcome;
          return outcome;
        },
      });
    },
  });
}

function validateInput(value: unknown) {
  if (typeof value === "object" && value !== null && "code" in value && typeof value.code === "string") {
    return { success: true, value } as const;
  }
  return { success: false, error: new TypeError("`code` must be a string") } as const;
}

/** The offered tools that the model can call directly, and that the SDK runs in this process. */
function callableTools(options: CallOptions, offered: readonly string[], exclude: ReadonlySet<string>): ToolSet {
  const callersByTool = new Map<string, readonly string[] | undefined>(
    Object.entries(options.experimental_toolCallers ?? {}),
  );
  const callers = new Set([...callersByTool.values()].flat());
  const callable: [string, Tool][] = [];
  for (const [name, tool] of Object.entries(options.tools ?? {})) {
    const isDirect = (callersByTool.get(name)?.includes(DIRECT_CALLER) ?? true) && providersAllowDirectCalls(tool);
    const runsHere = tool.execute !== undefined && !tool.isProviderExecuted;
    // The SDK binds these to the state of the whole call.
    const isBound = callers.has(name) || TOOL_SEARCH in tool;
    if (offered.includes(name) && !exclude.has(name) && isDirect && runsHere && !isBound) {
      callable.push([name, { ...tool, deferLoading: false, toModelOutput: tool.toModelOutput ?? losslessOutput }]);
    }
  }
  return Object.fromEntries(callable);
}

/** The SDK's own conversion would empty a `Map`, and fail at a `bigint`. */
function losslessOutput({ output }: { output: unknown }) {
  return { type: "text", value: resultText(output ?? null) } as const;
}

async function offerOf(tools: ToolSet, { provider, toolChoice, providerOptions }: Step): Promise<Offer> {
  // Gemini enforces all schemas by the mode of its request.
  const mayEnforceAll = provider?.startsWith("google") ?? false;
  const definitions = new Map<string, string | object>();
  for (const [name, { strict, inputSchema }] of Object.entries(tools)) {
    const parameters = strict || mayEnforceAll ? await asSchema(inputSchema).jsonSchema : undefined;
    definitions.set(name, parameters ? { name, parameters, strict: true } : name);
  }
  return { tools: definitions, toolChoice: allowedNames(toolChoice, providerOptions) };
}

function providersAllowDirectCalls({ providerOptions = {} }: Tool): boolean {
  return Object.values(providerOptions).every(
    ({ allowedCallers }) => !Array.isArray(allowedCallers) || allowedCallers.includes("direct"),
  );
}

/** `wrapLanguageModel` hides its middleware in a plain object, whereas providers' models are instances of classes. */
function mayHaveMiddleware(model: LanguageModel): boolean {
  const resolved = typeof model === "string" ? globalThis.AI_SDK_DEFAULT_PROVIDER?.languageModel(model) : model;
  return resolved !== undefined && Object.getPrototypeOf(resolved) === Object.prototype;
}
