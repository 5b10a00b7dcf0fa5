// `folklore-memory/ai`: the script tool for the Vercel AI SDK. Only this folder imports the SDK.

import { type Agent, asSchema, generateText, type Output, streamText, ToolLoopAgent, type ToolSet } from "ai";

import { refuseNamesake, scriptDefinition, type ToolDefinition } from "../script/definition.js";
import { ScriptRoute } from "../script/route.js";
import { addRejections } from "./rejections.js";
import { addScriptTool } from "./script-tool.js";
import type { CallOptions, CallSetup, ScriptSetup, WithScriptOptions } from "./types.js";

export type { WithScriptOptions } from "./types.js";

type Scriptable = typeof generateText | typeof streamText | { readonly version: Agent["version"]; settings: object };
type AnyAgent = ToolLoopAgent<never, ToolSet, Record<string, unknown>, Output.Output>;
type AgentCall = Parameters<AnyAgent["generate"]>[0];

/**
 * Returns `generateText`, `streamText` or a `ToolLoopAgent` with the script tool added to every call.
 *
 * It takes the function, and not the tools, so that it sees each call's final options: no approval rule can be added
 * behind its back. A gateway is also told of each call that its approver denies.
 */
export function withScript<T extends Scriptable>(target: T, options?: WithScriptOptions): T;
export function withScript(target: unknown, options: WithScriptOptions = {}): unknown {
  const setup: ScriptSetup = {
    route: new ScriptRoute(options),
    middleware: options.middleware && [options.middleware].flat(),
    exclude: new Set(options.exclude),
    staffApproves: options.staffApproves,
  };
  if (target === generateText) {
    return async (call: CallOptions) => generateText(prepare(call, { ...setup, isStreamed: false }));
  }
  if (target === streamText) {
    return (call: CallOptions) => streamText(prepare(call, { ...setup, isStreamed: true }));
  }
  // A subclass may have checks of its own, which a copy of its settings would lose.
  if (target instanceof ToolLoopAgent && target.constructor === ToolLoopAgent) {
    return agentWithScript(target as AnyAgent, setup);
  }
  throw new TypeError("withScript takes generateText, streamText or a ToolLoopAgent of `ai`, and no subclass");
}

function prepare(call: CallOptions, setup: CallSetup): CallOptions {
  return addScriptTool(addRejections(call, setup), setup);
}

function agentWithScript({ settings }: AnyAgent, setup: ScriptSetup): AnyAgent {
  const agentFor = (call: AgentCall, isStreamed: boolean): AnyAgent =>
    new ToolLoopAgent({
      ...settings,
      prepareCall: async (base) => {
        const prepared = ((await settings.prepareCall?.(base)) ?? base) as unknown as CallOptions;
        // The agent sets these three itself, after `prepareCall`.
        const final: CallOptions = {
          ...prepared,
          timeout: call.timeout ?? prepared.timeout,
          onToolExecutionStart: both(settings.onToolExecutionStart, call.onToolExecutionStart),
          onToolExecutionEnd: both(settings.onToolExecutionEnd, call.onToolExecutionEnd),
        };
        return prepare(final, { ...setup, isStreamed }) as unknown as typeof base;
      },
    });
  const agent = new ToolLoopAgent(settings);
  agent.generate = (call) => agentFor(call, false).generate(call);
  agent.stream = (call) => agentFor(call, true).stream(call);
  return agent;
}

/** As in the SDK, one callback's error affects neither the other one nor the call. */
function both<Event>(...callbacks: (((event: Event) => unknown) | undefined)[]): (event: Event) => Promise<void> {
  return async (event) => {
    await Promise.allSettled(callbacks.map((callback) => Promise.try(() => callback?.(event))));
  };
}

/** The definitions of `tools` and of the script tool, for `memory.run`. A run gets routines only if it names both. */
export async function scriptToolDefinitions(tools: ToolSet): Promise<ToolDefinition[]> {
  refuseNamesake(tools);
  const definitions: ToolDefinition[] = [];
  for (const [name, tool] of Object.entries(tools)) {
    // A description that is a function needs the call's context.
    const description = typeof tool.description === "string" ? tool.description : undefined;
    const parameters = { ...(await asSchema(tool.inputSchema).jsonSchema) };
    definitions.push({ type: "function", function: { name, description, parameters } });
  }
  return [...definitions, scriptDefinition()];
}
