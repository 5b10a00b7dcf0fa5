// The drivers of both adapters for node/python/tests/test_script_promises.py, which has the shop and the model.
// It sends a task as a line of JSON. Each tool call is a line back, which it answers, and the last line is the outcome.

import { createInterface } from "node:readline";

import { createOpenAI } from "@ai-sdk/openai";
import { generateText, isStepCount, jsonSchema, tool, wrapLanguageModel } from "ai";
import { Memory, ScriptTool } from "folklore-memory";
import { withScript } from "folklore-memory/ai";
import { z } from "zod";

import { connectToLedger } from "./servers.mjs";

/**
 * @typedef {object} Task
 * @property {"ownLoop" | "vercel"} adapter
 * @property {string} feature
 * @property {string} url
 * @property {string} home
 * @property {string} prompt
 * @property {string} task
 * @property {string} refusal
 * @property {number} largestOrder
 * @property {number} maxRefunds
 * @property {import("ai").JSONSchema7} wipeSchema
 * @property {{ tools: object[], tool_choice: unknown }} request
 */

class TripwireError extends Error {}
class RefusedError extends Error {}

const lines = createInterface(process.stdin)[Symbol.asyncIterator]();
let controller = new AbortController();

/** @param {string} name */
const inShop = (name) => async (/** @type {object} */ input) => {
  console.log(JSON.stringify({ call: name, arguments: input }));
  const { value, isTripwire, abort } = JSON.parse(String((await lines.next()).value));
  if (abort) {
    controller.abort();
  }
  if (isTripwire) {
    throw new TripwireError("that order is forbidden");
  }
  return value;
};

const parcel = () => ({
  id: 1790123456789012345n,
  price: "12.50",
  sent: new Date("2026-03-01"),
  tags: new Set(["glass"]),
  sizes: new Map([["depth", NaN]]),
});

/** @param {Task} task */
const routeOf = ({ home }) => ({ memory: new Memory({ home }), timeoutMs: 120_000 });

/** @param {Task} task */
async function ownLoop(task) {
  const names = ["orders", "refund", "close", "audit", "echo", "keep", "stock", "wipe"];
  const functions = { ...Object.fromEntries(names.map((name) => [name, inShop(name)])), parcel };
  const needsApproval = task.feature === "KEPT" ? ["close", "refund"] : ["close"];
  const script = new ScriptTool(functions, { ...routeOf(task), needsApproval });
  const tools = [...task.request.tools.slice(0, -1), script.definition];
  const options = { tools, toolChoice: task.request.tool_choice, signal: controller.signal };
  /** @type {object[]} */
  const messages = [{ role: "user", content: task.task }];
  for (;;) {
    const body = JSON.stringify({ model: "m", messages, tools, tool_choice: options.toolChoice });
    const response = await fetch(`${task.url}/chat/completions`, { method: "POST", body, signal: options.signal });
    const { message } = JSON.parse(await response.text()).choices[0];
    const [call] = message.tool_calls ?? [];
    if (!call || call.function.name === "close") {
      return call ? ["close"] : [];
    }
    const { name, arguments: json } = call.function;
    const input = JSON.parse(json);
    const content = await (name === "script" ? script.run(input.code, options) : inShop(name)(input));
    messages.push(message, { role: "tool", tool_call_id: call.id, content });
  }
}

/**
 * @param {Task} task
 * @param {AsyncDisposableStack} stack
 * @returns {Promise<import("ai").ToolSet>}
 */
async function moreTools({ feature, wipeSchema }, stack) {
  switch (feature) {
    case "VALUES":
      return {
        echo: tool({ inputSchema: z.object({ text: z.string() }), execute: inShop("echo") }),
        keep: tool({ inputSchema: z.object({ value: z.unknown() }), execute: inShop("keep") }),
        parcel: tool({ inputSchema: z.object({}), execute: parcel }),
      };
    case "STRICT":
      return { wipe: tool({ inputSchema: jsonSchema(wipeSchema), strict: true, execute: inShop("wipe") }) };
    case "MCP": {
      const client = await connectToLedger();
      stack.defer(() => client.close());
      return client.tools();
    }
    default:
      return {};
  }
}

/**
 * @param {Task} task
 * @returns {import("ai").LanguageModelMiddleware}
 */
function checksOf({ feature, largestOrder, maxRefunds }) {
  /** @param {{ type: string, toolName?: string }} part */
  const isRefund = (part) => part.type === "tool-call" && part.toolName === "refund";
  /** @param {{ type: string, input?: unknown }} part */
  const isTooLarge = (part) => isRefund(part) && JSON.parse(String(part.input)).order > largestOrder;
  let counted = 0;
  return {
    async wrapGenerate({ doGenerate, params }) {
      const response = await doGenerate();
      const refunds = response.content.filter((part) => part.type === "tool-call").filter(isRefund);
      const earlier = params.prompt.flatMap((message) => (message.role === "assistant" ? message.content : []));
      counted += refunds.length;
      const isOver = {
        RESPONSE_GUARD: refunds.some(isTooLarge),
        COUNTED_LIMIT: counted > maxRefunds,
        HISTORY_LIMIT: earlier.filter(isRefund).length + refunds.length > maxRefunds,
      };
      if (isOver[/** @type {keyof isOver} */ (feature)]) {
        throw new TripwireError("that is over the limit");
      }
      for (const { input } of feature === "TOOL_GUARD" ? refunds : []) {
        await inShop("is_refused")({ tool: "refund", arguments: JSON.parse(input) });
      }
      const content = response.content.filter((part) => feature !== "WRAPPING_GUARD" || !isTooLarge(part));
      return { ...response, content };
    },
  };
}

/** @param {Task} task */
async function vercel(task) {
  await using stack = new AsyncDisposableStack();
  const { feature } = task;
  const customer = z.object({ customer: z.string() });
  const tools = {
    orders: tool({ inputSchema: customer, execute: inShop("orders") }),
    refund: tool({ inputSchema: z.object({ order: z.number() }), execute: inShop("refund") }),
    close: tool({ inputSchema: customer, needsApproval: true, execute: inShop("close") }),
    audit: tool({ inputSchema: z.object({}), execute: inShop("audit") }),
    ...(await moreTools(task, stack)),
  };
  const middleware = checksOf(task);
  const generate = withScript(generateText, {
    ...routeOf(task),
    middleware: feature === "UNSEEN_CHECK" ? undefined : middleware,
    exclude: feature === "KEPT" ? ["refund"] : [],
  });
  const run = generate({
    model: wrapLanguageModel({ model: createOpenAI({ baseURL: task.url, apiKey: "key" }).chat("m"), middleware }),
    instructions: task.prompt,
    prompt: task.task,
    tools,
    activeTools: /** @type {(keyof tools)[]} */ (Object.keys(tools).filter((name) => name !== "audit")),
    toolApproval: {
      refund: async (input) => {
        const isRefused = await inShop("is_refused")({ tool: "refund", arguments: input });
        return isRefused ? { type: "denied", reason: task.refusal } : undefined;
      },
    },
    providerOptions: feature === "CHOICE" ? { openai: { allowedTools: { toolNames: ["orders", "script"] } } } : {},
    // A step's options must not hide those of the call.
    prepareStep: () => ({ providerOptions: { openai: { user: "ada" } } }),
    stopWhen: isStepCount(10),
    abortSignal: controller.signal,
  });
  const { content } = await run.catch((/** @type {Error} */ error) => {
    throw error instanceof TypeError ? new RefusedError(error.message) : error;
  });
  return content.flatMap((part) =>
    part.type === "tool-approval-request" && !part.isAutomatic ? [part.toolCall.toolName] : [],
  );
}

for (let line = await lines.next(); !line.done; line = await lines.next()) {
  /** @type {Task} */
  const task = JSON.parse(line.value);
  controller = new AbortController();
  const outcome = await { ownLoop, vercel }[task.adapter](task).then(
    (approvals) => ({ approvals }),
    (/** @type {Error} */ error) => ({ error: error.stack, kind: error.constructor.name }),
  );
  console.log(JSON.stringify(outcome));
}
