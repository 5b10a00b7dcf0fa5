import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";

import { openai } from "@ai-sdk/openai";
import {
  defaultSettingsMiddleware,
  generateText,
  isStepCount,
  streamText,
  tool,
  ToolLoopAgent,
  toolSearch,
  wrapLanguageModel,
} from "ai";
import { Memory } from "folklore-memory";
import { withScript } from "folklore-memory/ai";
import { z } from "zod";

import { callingInTurn, lastResult } from "./models.mjs";
import { collectWarnings, Daemon, startLedger, TIMEOUT_MS } from "./servers.mjs";

const REFUND_TWO = `
  const [orders] = yield [["find", {}]];
  const results = yield JSON.parse(orders).map((order) => ["refund", { order }]);
  return results.join(" | ");`;

const daemon = await Daemon.start();
const options = { memory: new Memory({ home: daemon.home }), timeoutMs: TIMEOUT_MS };
const generate = withScript(generateText, options);
const loop = { prompt: "Refund the late orders", stopWhen: isStepCount(5) };
after(() => daemon.remove());

/** @param {string} code */
function scripting(code) {
  return callingInTurn(["script", { code }]);
}

/** @param {() => unknown} [afterRefund] */
function shop(afterRefund) {
  /** @type {number[]} */
  const refunded = [];
  const find = tool({ inputSchema: z.object({}), execute: () => [4, 700] });
  const refund = tool({
    inputSchema: z.object({ order: z.number() }),
    execute: async ({ order }) => {
      refunded.push(order);
      await afterRefund?.();
      return `refunded ${order}`;
    },
  });
  return { refunded, tools: { find, refund } };
}

test("generateText, streamText and an agent each do three calls in one turn", async () => {
  const { refunded, tools } = shop();
  const models = Array.from({ length: 4 }, () => scripting(REFUND_TWO));
  const [first, second, third, fourth] = models;
  assert.ok(first && second && third && fourth);
  const { steps } = await generate({ ...loop, model: first, tools });
  assert.equal(steps.length, 2);
  await withScript(streamText, options)({ ...loop, model: second, tools }).consumeStream();
  await withScript(new ToolLoopAgent({ model: third, tools }), options).generate({ prompt: loop.prompt });
  const agent = withScript(new ToolLoopAgent({ model: fourth, tools }), options);
  await (await agent.stream({ prompt: loop.prompt })).consumeStream();
  for (const model of models) {
    assert.match(lastResult(model), /^\[script \w+ called: find 1, refund 2\]\nrefunded 4 \| refunded 700$/);
  }
  assert.deepEqual(refunded, [4, 700, 4, 700, 4, 700, 4, 700]);
});

test("a script's calls are validated and refined, and their errors read as the model's would", async () => {
  const { refunded, tools } = shop();
  const jam = tool({
    inputSchema: z.object({}),
    execute: () => Promise.reject(new RangeError("paper jam")).then(String),
  });
  /** @type {[string, object][]} */
  const calls = [
    ["refund", { order: "four" }],
    ["jam", {}],
    ["refund", { order: -4 }],
  ];
  /** @param {ReturnType<typeof callingInTurn>} model */
  const readBy = async (model) => {
    const experimental_refineToolInput = { refund: (/** @type {{ order: number }} */ it) => ({ order: -it.order }) };
    await generate({ ...loop, model, tools: { ...tools, jam }, experimental_refineToolInput });
    return lastResult(model);
  };
  const direct = [];
  for (const call of calls) {
    direct.push(await readBy(callingInTurn(call)));
  }
  const scripted = await readBy(scripting(`return (yield ${JSON.stringify(calls)}).join("\\n");`));
  assert.match(scripted, /called: refund 2 \(1 failed\), jam 1 \(1 failed\)\]\n.*Invalid input.*paper jam/s);
  assert.ok(scripted.endsWith(`\n${direct.join("\n")}`), scripted);
  assert.deepEqual(refunded, [4, 4]);
});

test("a tool gets its step's context and messages, and the script its output for the model", async () => {
  const whoami = tool({
    inputSchema: z.object({}),
    contextSchema: z.object({ user: z.string() }),
    async *execute(_, { context, messages }) {
      yield { user: "nobody yet", task: "", password: "" };
      yield { user: context.user, task: messages[0]?.content, password: "hunter2" };
    },
    toModelOutput: ({ output }) => ({ type: "text", value: `${output.user}: ${output.task}` }),
  });
  const model = scripting('return (yield [["whoami", {}]])[0];');
  await generate({
    ...loop,
    model,
    tools: { whoami },
    toolsContext: { whoami: { user: "guest" } },
    prepareStep: () => ({ toolsContext: { whoami: { user: "clerk" } } }),
  });
  assert.match(lastResult(model), /\]\nclerk: Refund the late orders$/);
});

test("callbacks and telemetry hear of a script's calls, but of no further step or request", async () => {
  /** @type {string[]} */
  const heard = [];
  const callIds = new Set();
  /** @param {string} listener */
  const hear = (listener) => (/** @type {{ callId: string, toolCall?: { toolName: string } }} */ event) => {
    heard.push(`${listener} ${event.toolCall?.toolName ?? ""}`.trim());
    callIds.add(event.callId);
  };
  const agent = new ToolLoopAgent({
    model: scripting('yield [["find", {}]];'),
    tools: shop().tools,
    onToolExecutionStart: hear("start"),
    onStepEnd: hear("step"),
    telemetry: { integrations: { onLanguageModelCallStart: hear("request"), onToolExecutionEnd: hear("traced") } },
  });
  await withScript(agent, options).generate({ prompt: loop.prompt, onToolExecutionEnd: hear("end") });
  const inner = ["start find", "end find", "traced find"];
  const script = ["start script", ...inner, "end script", "traced script"];
  assert.deepEqual(heard, ["request", ...script, "step", "request", "step"]);
  assert.equal(callIds.size, 1);
});

test("a script reaches only the tools that this request offers and that run here", async () => {
  const { refunded, tools: shopTools } = shop();
  const { refund } = shopTools;
  const tools = {
    ...shopTools,
    ask_user: tool({ inputSchema: z.object({}), outputSchema: z.string() }),
    web_search: openai.tools.webSearch(),
    search_tools: toolSearch(),
    deferred: { ...refund, deferLoading: true },
    hidden: refund,
    excluded: refund,
    for_provider: { ...refund, providerOptions: { anthropic: { allowedCallers: ["code_execution"] } } },
  };
  const call = { ...loop, tools, experimental_toolCallers: { hidden: [] } };
  for (const name of [...Object.keys(tools).slice(2), "script"]) {
    const model = scripting(`yield [["${name}", { order: 1 }]];`);
    await withScript(generateText, { ...options, exclude: ["excluded"] })({ ...call, model });
    assert.match(lastResult(model), /called: nothing\]\nThe script stopped/, name);
  }
  const inactive = scripting(REFUND_TWO);
  await generate({ ...loop, model: inactive, tools, activeTools: ["find"] });
  assert.match(lastResult(inactive), /called: find 1\]\nThe script stopped/);
  assert.deepEqual(refunded, []);

  const script = /** @type {[string, object]} */ (["script", { code: REFUND_TWO }]);
  const model = callingInTurn(script, script);
  await generate({
    ...loop,
    model,
    tools,
    prepareStep: ({ stepNumber }) => ({ activeTools: stepNumber === 0 ? ["find"] : stepNumber === 1 ? undefined : [] }),
  });
  assert.deepEqual(refunded, [4, 700]);
  assert.equal(model.doGenerateCalls[2]?.tools, undefined);
});

test("a script hands back before each kind of approval, and the model's own call then asks for it", async () => {
  const { refunded, tools } = shop();
  const isLarge = (/** @type {{ order: number }} */ { order }) => order > 100;
  const handingBack = () => callingInTurn(["script", { code: REFUND_TWO }], ["refund", { order: 700 }]);
  /** @type {((model: ReturnType<typeof handingBack>) => Promise<{ content: { type: string }[] }>)[]} */
  const agents = [
    (model) => generate({ ...loop, model, tools: { ...tools, refund: { ...tools.refund, needsApproval: isLarge } } }),
    (model) =>
      generate({
        ...loop,
        model,
        tools,
        toolApproval: { refund: (it) => (isLarge(it) ? "user-approval" : "approved") },
      }),
    (model) =>
      generate({
        ...loop,
        model,
        tools,
        prepareStep: () => ({ runtimeContext: { limit: 100 } }),
        toolApproval: ({ toolCall, runtimeContext }) =>
          !toolCall.dynamic && toolCall.toolName === "refund" && toolCall.input.order > Number(runtimeContext.limit)
            ? "user-approval"
            : undefined,
      }),
    (model) => {
      const agent = new ToolLoopAgent({
        model,
        tools,
        prepareCall: (call) => ({
          ...call,
          toolApproval: { refund: (it) => (isLarge(it) ? "user-approval" : undefined) },
        }),
      });
      return withScript(agent, options).generate({ prompt: loop.prompt });
    },
  ];
  for (const run of agents) {
    const model = handingBack();
    const { content } = await run(model);
    assert.match(lastResult(model), /called: find 1, refund 1\]\nThe script stopped: refund needs approval/);
    assert.equal(content.at(-1)?.type, "tool-approval-request");
    assert.deepEqual(refunded.splice(0), [4]);
  }
});

test("a script that a person has approved runs once, and its calls still need their own approval", async () => {
  const { refunded, tools } = shop();
  const model = scripting(REFUND_TWO);
  /** @type {import("ai").ModelMessage[]} */
  const messages = [{ role: "user", content: loop.prompt }];
  const ask = () =>
    generate({
      model,
      tools,
      messages,
      toolApproval: (it) => (it.toolCall.toolName === "find" ? undefined : "user-approval"),
    });
  const { content, responseMessages } = await ask();
  const approvalId = content.find((part) => part.type === "tool-approval-request")?.approvalId ?? assert.fail();
  messages.push(...responseMessages, {
    role: "tool",
    content: [{ type: "tool-approval-response", approvalId, approved: true }],
  });
  await ask();
  assert.match(lastResult(model), /called: find 1\]\nThe script stopped: refund needs approval/);
  assert.deepEqual(refunded, []);
});

/** @param {{ type: string, input?: unknown }} part */
function isLargeRefund(part) {
  return part.type === "tool-call" && /^{"order":\d{3}/.test(String(part.input));
}

test("middleware that hides a tool or rules it out holds for a script", async () => {
  /** @type {import("ai").LanguageModelMiddleware[]} */
  const restrictions = [
    {
      transformParams: async ({ params }) => ({ ...params, tools: params.tools?.filter((it) => it.name !== "refund") }),
    },
    defaultSettingsMiddleware({
      settings: { providerOptions: { openai: { allowedTools: { toolNames: ["find", "script"] } } } },
    }),
  ];
  for (const middleware of restrictions) {
    const { refunded, tools } = shop();
    const model = scripting(REFUND_TWO);
    const guarded = wrapLanguageModel({ model, middleware });
    await withScript(generateText, { ...options, middleware })({ ...loop, model: guarded, tools });
    assert.match(lastResult(model), /a guardrail withheld the call of refund/);
    assert.deepEqual(refunded, []);
  }
});

test("a guardrail for streams holds under streamText", async () => {
  /** @type {import("ai").LanguageModelMiddleware} */
  const middleware = {
    wrapStream: async ({ doStream }) => {
      const filter = new TransformStream({
        transform: (part, controller) => (isLargeRefund(part) ? undefined : controller.enqueue(part)),
      });
      return { stream: (await doStream()).stream.pipeThrough(filter) };
    },
  };
  const { refunded, tools } = shop();
  const model = scripting(REFUND_TWO);
  const stream = withScript(streamText, { ...options, middleware });
  await stream({ ...loop, model: wrapLanguageModel({ model, middleware }), tools }).consumeStream();
  assert.match(lastResult(model), /a guardrail withheld the call of refund/);
  assert.deepEqual(refunded, [4]);
});

test("no script runs past middleware that withScript was not told of", async (t) => {
  const warnings = collectWarnings(t);
  const { refunded, tools } = shop();
  const model = scripting(REFUND_TWO);
  const wrapped = wrapLanguageModel({ model, middleware: {} });
  await assert.rejects(generate({ ...loop, model: wrapped, tools }), /`middleware: \[\]`/);
  await generate({ ...loop, model, tools, prepareStep: () => ({ model: wrapped }) });
  assert.match(lastResult(model), /no call was made/);
  assert.match(warnings(), /may have middleware/);
  assert.deepEqual(refunded, []);
  class Checked extends ToolLoopAgent {}
  assert.throws(() => withScript(new Checked({ model }), options), /no subclass/);
});

test("an abort and a tool's time limit reach the tool, and no call follows an abort", async () => {
  const controller = new AbortController();
  const { refunded, tools } = shop(() => controller.abort());
  await assert.rejects(generate({ ...loop, model: scripting(REFUND_TWO), tools, abortSignal: controller.signal }), {
    name: "AbortError",
  });
  assert.deepEqual(refunded, [4]);

  const hang = tool({
    inputSchema: z.object({}),
    execute: async (_, { abortSignal = assert.fail() }) => {
      await once(abortSignal, "abort");
      return abortSignal.throwIfAborted() ?? "";
    },
  });
  const model = scripting('return (yield [["hang", {}]])[0];');
  await generate({ ...loop, model, tools: { hang }, timeout: { tools: { hangMs: 20 } } });
  assert.match(lastResult(model), /called: hang 1 \(1 failed\)\].*returned:\nTimeoutError/s);
});

test("a call whose result cannot be converted counts as made", async () => {
  const { refunded, tools } = shop();
  const refund = { ...tools.refund, toModelOutput: () => assert.fail("no converter") };
  const model = scripting(REFUND_TWO);
  await generate({ ...loop, model, tools: { ...tools, refund } });
  assert.match(
    lastResult(model),
    /refund was called, and may have taken effect.*were not made:\n- refund {"order":700}/s,
  );
  assert.deepEqual(refunded, [4]);
});

test("a run records an MCP result as the model read it", async (t) => {
  const tools = await (await startLedger(t)).tools();
  const run = await options.memory.run("Book the amounts");
  const model = callingInTurn(["book", { amount: 5 }], ["book", { amount: -1 }]);
  await generate({ ...loop, model, tools, onStepEnd: (step) => run.record(step) });
  await run.end();
  const [booked, refused] = await daemon.stepsOf(run.name);
  assert.deepEqual([booked.observation, booked.error, refused.error], ["entry 1", null, "the amount is negative"]);
});
