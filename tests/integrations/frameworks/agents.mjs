// The Vercel AI SDK's agents, driven like those of agents.py. None knows of Folklore.

import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { openai } from "@ai-sdk/openai";
import { generateText, isStepCount, streamText, tool } from "ai";
import { z } from "zod";

const MODEL = "gpt-4o-mini";

function warehouse() {
  const labelled = new Set();
  const inputSchema = z.object({ order: z.string() });
  return {
    print_label: tool({
      description: "Prints an order's label.",
      inputSchema,
      execute: async ({ order }) => {
        labelled.add(order);
        return "printed";
      },
    }),
    ship_order: tool({
      description: "Ships an order.",
      inputSchema,
      execute: async ({ order }) => {
        if (!labelled.has(order)) {
          throw new Error("the order has no label yet");
        }
        writeFileSync("done", "");
        return "shipped";
      },
    }),
  };
}

function options(model, prompt) {
  const instructions = "You work in a warehouse. Use your tools to do what the user asks.";
  return { model, instructions, prompt, tools: warehouse(), stopWhen: isStepCount(8) };
}

const agents = {
  vercel: (task) => generateText(options(openai(MODEL), task)),
  "vercel-stream": (task) => streamText(options(openai(MODEL), task)).text,
  "vercel-chat": (task) => generateText(options(openai.chat(MODEL), task)),
  "vercel-chat-stream": (task) => streamText(options(openai.chat(MODEL), task)).text,
};

for await (const task of createInterface({ input: process.stdin })) {
  await agents[process.argv[2]](task);
  console.log("finished");
}
