// Scripted models for the Vercel AI SDK.

import { convertArrayToReadableStream, MockLanguageModelV4 } from "ai/test";

const USAGE = {
  inputTokens: { total: 1, noCache: 1, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 1, text: 1, reasoning: 0 },
};
const ANSWER = "The order is on its way.";

/**
 * A model that makes these calls, one in each turn, and then answers.
 * @param {[tool: string, input: object][]} calls
 */
export function callingInTurn(...calls) {
  const nextCall = () => {
    const [toolName, input] = calls.shift() ?? [];
    const type = /** @type {const} */ ("tool-call");
    return toolName && { type, toolCallId: `call-${calls.length}`, toolName, input: JSON.stringify(input) };
  };
  /** @param {"stop" | "tool-calls"} unified */
  const finish = (unified) => ({ finishReason: { unified, raw: undefined }, usage: USAGE });
  return new MockLanguageModelV4({
    doGenerate: async () => {
      const call = nextCall();
      return {
        content: [call || { type: "text", text: ANSWER }],
        ...finish(call ? "tool-calls" : "stop"),
        warnings: [],
      };
    },
    doStream: async () => {
      const call = nextCall();
      if (call) {
        return { stream: convertArrayToReadableStream([call, { type: "finish", ...finish("tool-calls") }]) };
      }
      return { stream: convertArrayToReadableStream([{ type: "finish", ...finish("stop") }]) };
    },
  });
}

/**
 * The last tool result that the model has read.
 * @param {MockLanguageModelV4} model
 */
export function lastResult(model) {
  const prompt = [...model.doGenerateCalls, ...model.doStreamCalls].at(-1)?.prompt ?? [];
  const part = prompt.findLast((message) => message.role === "tool")?.content.at(-1);
  return part?.type === "tool-result" && "value" in part.output ? String(part.output.value) : "";
}
