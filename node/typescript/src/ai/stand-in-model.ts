// A model that answers with one call of a script, as the user's middleware lets it through.

import { isDeepStrictEqual } from "node:util";

import { wrapLanguageModel } from "ai";

import type { Call } from "../script/loop.js";
import { allowedNames } from "./tool-choice.js";
import type { CallSetup } from "./types.js";

type Model = ReturnType<typeof wrapLanguageModel>;
type Request = Parameters<Model["doGenerate"]>[0];
type Response = Awaited<ReturnType<Model["doGenerate"]>>;
type ToolCall = Extract<Response["content"][number], { type: "tool-call" }>;

const FINISH: Pick<Response, "finishReason" | "usage"> = {
  finishReason: { unified: "tool-calls", raw: undefined },
  usage: {
    inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
    outputTokens: { total: 0, text: 0, reasoning: 0 },
  },
};

/** @param onTripwire Gets what the middleware throws. */
export function standInModel(call: Call, setup: CallSetup, onTripwire: (error: unknown) => void): Model {
  const proposer = proposingModel(call);
  const guarded = wrapLanguageModel({ model: proposer, middleware: setup.middleware ?? [] });
  // A guardrail may be written for only the kind of request that the agent makes.
  const respond = async (request: Request) =>
    setup.isStreamed ? streamed(guarded, request) : guarded.doGenerate(request);
  return {
    ...proposer,
    async doGenerate(request) {
      const { content, finishReason } = await respond(request).catch((error: unknown) => {
        onTripwire(error);
        throw error;
      });
      const passed = content.find((part) => part.type === "tool-call" && isUnchanged(part, call));
      return { ...FINISH, finishReason, content: passed ? [passed] : [], warnings: [] };
    },
  };
}

/** The script's account would not show another call, such as one from a cache or with other arguments. */
function isUnchanged({ toolCallId, toolName, input }: ToolCall, call: Call): boolean {
  const isSameCall = toolCallId === call.id && toolName === call.tool;
  return isSameCall && isDeepStrictEqual(JSON.parse(input), JSON.parse(call.argumentsJson));
}

function proposingModel(call: Call): Model {
  // Middleware may have taken the tool out of the request, or out of its choice.
  const callsFor = ({ tools = [], toolChoice, providerOptions }: Request): ToolCall[] =>
    tools.some((tool) => tool.name === call.tool) &&
    (allowedNames(toolChoice, providerOptions)?.includes(call.tool) ?? true)
      ? [{ type: "tool-call", toolCallId: call.id, toolName: call.tool, input: call.argumentsJson }]
      : [];
  return {
    specificationVersion: "v4",
    provider: "folklore",
    modelId: "script",
    // The SDK downloads every file of the messages whose URL a model does not take.
    supportedUrls: { "*/*": [/^/] },
    doGenerate: (request) => Promise.resolve({ ...FINISH, content: callsFor(request), warnings: [] }),
    doStream: (request) => {
      const stream = new ReadableStream({
        start(controller) {
          controller.enqueue({ type: "stream-start", warnings: [] });
          for (const part of callsFor(request)) {
            controller.enqueue(part);
          }
          controller.enqueue({ type: "finish", ...FINISH });
          controller.close();
        },
      });
      return Promise.resolve({ stream });
    },
  };
}

async function streamed(model: Model, request: Request): Promise<Pick<Response, "content" | "finishReason">> {
  const { stream } = await model.doStream(request);
  const parts = await Array.fromAsync(stream);
  const failure = parts.find((part) => part.type === "error");
  if (failure) {
    throw failure.error;
  }
  const finish = parts.find((part) => part.type === "finish");
  return {
    content: parts.filter((part) => part.type === "tool-call"),
    finishReason: finish?.finishReason ?? { unified: "other", raw: undefined },
  };
}
