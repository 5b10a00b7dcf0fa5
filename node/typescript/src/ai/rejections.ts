// Reports the calls that an approver has denied to a gateway, with the request that has their results.

import type { ModelMessage } from "ai";

import { rejectionHeaders, type RejectionOptions } from "../rejections.js";
import type { CallOptions } from "./types.js";

export function addRejections(call: CallOptions, options: RejectionOptions): CallOptions {
  const messages = call.messages ?? (Array.isArray(call.prompt) ? call.prompt : []);
  const headers = rejectionHeaders(deniedCalls(messages), options);
  return Object.keys(headers).length === 0 ? call : { ...call, headers: { ...call.headers, ...headers } };
}

/** The ids of the calls that have been denied since the model's latest reply. */
function deniedCalls(messages: readonly ModelMessage[]): string[] {
  const at = messages.findLastIndex(({ role }) => role === "assistant");
  const denied = new Set<string>();
  for (const message of messages.slice(at + 1)) {
    for (const part of message.role === "tool" ? message.content : []) {
      if (part.type === "tool-approval-response" && !part.approved) {
        denied.add(part.approvalId);
      }
    }
  }
  const reply = messages[at];
  const ids: string[] = [];
  for (const part of reply?.role === "assistant" && typeof reply.content !== "string" ? reply.content : []) {
    if (part.type === "tool-approval-request" && denied.has(part.approvalId)) {
      ids.push(part.toolCallId);
    }
  }
  return ids;
}
