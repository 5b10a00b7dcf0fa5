// Reads a tool's result in the messages of the Vercel AI SDK, without importing the SDK.

import { asText } from "./text.js";

/** What is read of the SDK's `ModelMessage`. */
export interface Message {
  content: string | readonly { type: string; toolCallId?: string; output?: Output }[];
}

interface Output {
  type: string;
  value?: unknown;
  reason?: string | undefined;
}

interface ContentPart {
  type: string;
  text?: string;
  mediaType?: string;
}

/** The text that a model reads as a call's result, after `toModelOutput`. Runs record it, and scripts get it. */
export function modelOutput(
  messages: readonly Message[],
  toolCallId: string | undefined,
  provider: string | undefined,
): { text: string; isError: boolean } | undefined {
  const parts = messages.flatMap(({ content }) => (typeof content === "string" ? [] : content));
  const output = parts.find((part) => part.type === "tool-result" && part.toolCallId === toolCallId)?.output;
  if (!output) {
    return undefined;
  }
  switch (output.type) {
    case "execution-denied":
      return { text: output.reason ?? "Tool call execution denied.", isError: true };
    case "content":
      return { text: contentText(output.value as ContentPart[], provider), isError: false };
    default:
      return { text: asText(output.value), isError: output.type.startsWith("error-") };
  }
}

function contentText(parts: ContentPart[], provider: string | undefined): string {
  // A result in Chat Completions has no parts, so the SDK sends their JSON, and a gateway records that.
  if (provider?.endsWith(".chat")) {
    return JSON.stringify(parts);
  }
  return parts.map(({ type, text, mediaType }) => text ?? `[${mediaType ?? type}]`).join("\n");
}
