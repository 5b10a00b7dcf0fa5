// A Vercel AI SDK agent with its own telemetry, and OpenTelemetry's exporter for OTLP/JSON. It knows nothing of Folklore.
// It solves the task in each line of stdin, and streams the model's replies if its argument is `vercel7-stream`.

import process from "node:process";
import { createInterface } from "node:readline";

import { openai } from "@ai-sdk/openai";
import { OpenTelemetry } from "@ai-sdk/otel";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { BatchSpanProcessor, NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { generateText, isStepCount, registerTelemetry, streamText, tool } from "ai";
import { z } from "zod";

const MAX_STEPS = 8;
const LINK_ERROR =
  "Exit code 1\npack.c:(.text+0x2a): undefined reference to `deflate'\ncollect2: error: ld returned 1 exit status";

function tools() {
  const labelled = new Set();
  const inputSchema = z.object({ order: z.string() });
  return {
    bash: tool({
      inputSchema: z.object({ command: z.string() }),
      execute: ({ command }) => (command.includes("-lz") ? "Exit code 0" : LINK_ERROR),
    }),
    print_label: tool({
      inputSchema,
      execute: ({ order }) => {
        labelled.add(order);
        return "printed";
      },
    }),
    ship_order: tool({
      inputSchema,
      execute: ({ order }) => {
        if (!labelled.has(order)) {
          throw new Error("the order has no label, call print_label first");
        }
        return "shipped";
      },
    }),
  };
}

const provider = new NodeTracerProvider({ spanProcessors: [new BatchSpanProcessor(new OTLPTraceExporter())] });
provider.register();
registerTelemetry(new OpenTelemetry());
for await (const prompt of createInterface({ input: process.stdin })) {
  const options = {
    model: openai.chat("gpt-4o-mini"),
    instructions: "Use your tools to do what the user asks.",
    prompt,
    tools: tools(),
    stopWhen: isStepCount(MAX_STEPS),
  };
  await (process.argv[2] === "vercel7-stream" ? streamText(options).consumeStream() : generateText(options));
}
await provider.shutdown();
