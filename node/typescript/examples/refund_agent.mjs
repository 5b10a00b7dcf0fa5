// A Vercel AI SDK agent, for docs/guides/quickstart.md. Usage: refund_agent.mjs JOB TASK.
// The three lines that end in "// Folklore" are all that it has of Folklore.

import { openai } from "@ai-sdk/openai";
import { generateText, isStepCount, tool } from "ai";
import { reportOutcome } from "folklore-memory"; // Folklore
import { z } from "zod";

const [job, task] = process.argv.slice(2);
if (!job || !task) {
  throw new Error("usage: refund_agent.mjs JOB TASK");
}

/** @type {string[]} */
const bookedAccounts = [];

const refund = tool({
  description: "Refunds an order, and books the cost to an account.",
  inputSchema: z.object({ order: z.number(), account: z.enum(["returns", "reserve"]) }),
  execute: async ({ order, account }) => {
    console.log(`refund(${order}, ${account})`);
    bookedAccounts.push(account);
    return "refunded";
  },
});

/**
 * Stands for your own tests or reviewers, who know a rule that the agent was never told.
 * @returns {{ outcome: "success" | "failure", correction?: string }}
 */
function grade() {
  if (bookedAccounts.join() === "reserve") {
    return { outcome: "success" };
  }
  return { outcome: "failure", correction: "A damaged parcel is booked to the reserve account." };
}

await generateText({
  model: openai(process.env.MODEL ?? "scripted"),
  prompt: task,
  tools: { refund },
  stopWhen: isStepCount(5),
  headers: { "Folklore-Run": job }, // Folklore
});
const { outcome, correction } = grade();
await reportOutcome(job, outcome, { correction }); // Folklore
console.log(correction ? `${outcome}: ${correction}` : outcome);
