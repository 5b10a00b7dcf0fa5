// Makes one call of a script. It is the only step of a nested `generateText`, whose model is a stand-in that answers
// with that call. So the SDK itself validates the input, asks for approval, and runs the tool with its callbacks.

import { generateText, type ModelMessage, type Telemetry, type ToolExecutionOptions, type ToolSet } from "ai";

import { messageOf } from "../errors.js";
import { modelOutput } from "../model-output.js";
import { type Call, type CallOutcome, stopForApproval } from "../script/loop.js";
import { standInModel } from "./stand-in-model.js";
import type { CallOptions, CallSetup, Step } from "./types.js";

interface Surroundings {
  options: CallOptions;
  setup: CallSetup;
  step: Step;
  tools: ToolSet;
  /** The messages that the agent's inner calls would have left, for checks that count calls in the history. */
  made: ModelMessage[];
  /** What the SDK gave the script tool itself. */
  execution: Omit<ToolExecutionOptions<never>, "context">;
}

export async function makeInnerCall(call: Call, surroundings: Surroundings): Promise<CallOutcome> {
  const nested = nestedOptions(call, surroundings);
  let hasBegun = false;
  try {
    const { content, responseMessages } = await generateText({
      ...nested,
      onToolExecutionStart: (event) => {
        hasBegun = true;
        return nested.onToolExecutionStart?.(event);
      },
    });
    const result = modelOutput(responseMessages, call.id, surroundings.step.provider);
    if (result) {
      surroundings.made.push(...responseMessages);
      return { result };
    }
    if (content.some((part) => part.type === "tool-approval-request")) {
      return stopForApproval(call);
    }
    return { stop: `a guardrail withheld the call of ${call.tool}.` };
  } catch (error) {
    if (!hasBegun) {
      return { stop: `the call of ${call.tool} was refused: ${messageOf(error)}` };
    }
    const text = `${call.tool} was called, and may have taken effect, but its result was lost: ${messageOf(error)}`;
    return { result: { text, isError: true }, stop: text };
  }
}

/** Everything that governs a tool call, and nothing that would count the call as a step or a request. */
function nestedOptions(call: Call, { options, setup, step, tools, made, execution }: Surroundings): CallOptions {
  const onStart = options.onToolExecutionStart ?? options.experimental_onToolCallStart;
  const onEnd = options.onToolExecutionEnd ?? options.experimental_onToolCallFinish;
  const { timeout } = options;
  return {
    model: standInModel(call, setup, (error) => (step.tripwire = { error })),
    maxRetries: 0,
    instructions: step.instructions,
    providerOptions: step.providerOptions,
    // The SDK would run the approved calls in a prompt's messages again. It does not look at those of `prepareStep`.
    prompt: call.id,
    prepareStep: () => ({ messages: [...requestMessages(step, execution), ...made] }),
    tools,
    toolApproval: options.toolApproval,
    experimental_refineToolInput: options.experimental_refineToolInput,
    runtimeContext: step.runtimeContext,
    toolsContext: step.toolsContext,
    experimental_sandbox: execution.experimental_sandbox,
    abortSignal: execution.abortSignal,
    // The other limits are in the signal.
    timeout: typeof timeout === "object" ? { toolMs: timeout.toolMs, tools: timeout.tools } : undefined,
    onToolExecutionStart: withCallId(onStart, step),
    onToolExecutionEnd: withCallId(onEnd, step),
    telemetry: toolTelemetry(options, step),
  } as CallOptions;
}

/** The messages that the script answers. After a person's approval, the SDK also passes the script's own open call. */
function requestMessages({ callId }: Step, { messages, toolCallId }: Surroundings["execution"]): ModelMessage[] {
  if (callId !== undefined) {
    return messages;
  }
  const response = messages.findLastIndex(
    ({ content }) =>
      typeof content !== "string" &&
      content.some((part) => part.type === "tool-call" && part.toolCallId === toolCallId),
  );
  return response < 0 ? messages : messages.slice(0, response);
}

/** Integrations hear of the tool call, and not of the stand-in's request. */
function toolTelemetry(options: CallOptions, step: Step): CallOptions["telemetry"] {
  const telemetry = options.telemetry ?? options.experimental_telemetry;
  const integrations = [telemetry?.integrations ?? globalThis.AI_SDK_TELEMETRY_INTEGRATIONS ?? []].flat();
  const forTools = (integration: Telemetry): Telemetry => ({
    onToolExecutionStart: withCallId(integration.onToolExecutionStart?.bind(integration), step),
    onToolExecutionEnd: withCallId(integration.onToolExecutionEnd?.bind(integration), step),
    executeTool: withCallId(integration.executeTool?.bind(integration), step) as Telemetry["executeTool"],
  });
  return { ...telemetry, integrations: integrations.map(forTools) };
}

/** Reports an event as part of the agent's call. */
function withCallId<Event extends { callId: string }, Result>(
  callback: ((event: Event) => Result) | undefined,
  { callId }: Step,
): ((event: Event) => Result) | undefined {
  return callback && ((event) => callback({ ...event, callId: callId ?? event.callId }));
}
