// The Vercel AI SDK's agent of crossing.py, which has the tools and runs them.
//
// Each line of stdin and stdout is JSON. A job is answered with its tool calls, one at a time, and then with null.

import { createInterface } from "node:readline";

import { createOpenAI } from "@ai-sdk/openai";
import { generateText, isStepCount, tool } from "ai";
import { z } from "zod";

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function receive() {
  const { value, done } = await lines.next();
  return done ? null : JSON.parse(value);
}

function remoteTool(name) {
  return tool({
    inputSchema: z.object({ number: z.number() }),
    execute: async ({ number }) => {
      console.log(JSON.stringify({ name, number }));
      const { result, error } = await receive();
      if (error) {
        throw new Error(error);
      }
      return result;
    },
  });
}

for (let job = await receive(); job; job = await receive()) {
  const model = createOpenAI({ baseURL: `${job.url}/v1`, apiKey: "none" }).chat("script");
  const tools = Object.fromEntries(job.tools.map((name) => [name, remoteTool(name)]));
  await generateText({ model, tools, prompt: job.task, stopWhen: isStepCount(8) });
  console.log("null");
}
