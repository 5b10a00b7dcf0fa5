// A Vercel AI SDK agent, for docs/guides/quickstart.md. Usage: refund_agent.mjs JOB TASK.
// The three lines that end in "// Folklore" are all that it has of Folklore.

import { openai } from "@ai-sdk/openai";
import { generateText } from "ai";
import { reportOutcome } from "folklore-memory"; // Folklore

const [job, task] = process.argv.slice(2);
if (!job || !task) {
  throw new Error("usage: refund_agent.mjs JOB TASK");
}

const { text } = await generateText({
  model: openai(process.env.MODEL ?? "scripted"),
  instructions: "You book refunds. Reply with the account alone, one of: returns; reserve.",
  prompt: task,
  headers: { "Folklore-Run": job }, // Folklore
});
const answer = text.trim();
console.log(answer);

// Stands for your own tests or reviewers, who know a policy that the agent was never told.
const expected = task.includes("damaged") ? "reserve" : "returns";
const outcome = answer === expected ? "success" : "failure";
await reportOutcome(job, outcome, { expected }); // Folklore
console.log(answer === expected ? outcome : `${outcome}: expected ${expected}`);
