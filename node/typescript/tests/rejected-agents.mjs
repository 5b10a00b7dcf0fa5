// The TypeScript agents of node/python/tests/rejected_agents.py. Each leaves its run open after one rejected call.

import { createOpenAI } from "@ai-sdk/openai";
import { generateText, isStepCount, tool } from "ai";
import { Memory, toolAction } from "folklore-memory";
import { withScript } from "folklore-memory/ai";
import { z } from "zod";

/**
 * @typedef {object} Ticket
 * @property {"library" | "vercel"} agent
 * @property {string} name
 * @property {string} task
 * @property {string} reason
 * @property {boolean} staffApproves
 * @property {string} url
 * @property {Record<string, string>} headers
 * @property {import("folklore-memory").MemoryOptions} memory
 */

/** @param {Ticket} ticket */
async function library({ name, task, reason, staffApproves, memory }) {
  const run = await new Memory(memory).run(task, { name });
  await run.reject(toolAction("refund", { order: 12 }), reason, { staffApproves });
}

/** @param {Ticket} ticket */
async function vercel({ task, reason, staffApproves, url, headers }) {
  const generate = withScript(generateText, { gateway: url, staffApproves });
  const refund = tool({ inputSchema: z.object({ order: z.number() }), needsApproval: true, execute: () => "paid" });
  const model = createOpenAI({ baseURL: url, apiKey: "unused" }).chat("m");
  const options = { model, tools: { refund }, headers, stopWhen: isStepCount(3) };
  /** @type {import("ai").ModelMessage[]} */
  const messages = [{ role: "user", content: task }];
  const first = await generate({ ...options, messages });
  messages.push(...first.responseMessages);
  for (const part of first.content) {
    if (part.type === "tool-approval-request") {
      const { approvalId } = part;
      messages.push({
        role: "tool",
        content: [{ type: "tool-approval-response", approvalId, approved: false, reason }],
      });
    }
  }
  await generate({ ...options, messages });
}

/** @type {unknown} */
const argument = JSON.parse(process.argv[2] ?? "");
const ticket = /** @type {Ticket} */ (argument);
const agents = { library, vercel };
await agents[ticket.agent](ticket);
