import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";

import { createOpenAI } from "@ai-sdk/openai";
import { generateText, isStepCount, tool } from "ai";
import { Memory, ScriptTool } from "folklore-memory";
import { scriptToolDefinitions, withScript } from "folklore-memory/ai";
import { z } from "zod";

import { callingInTurn, lastResult } from "./models.mjs";
import { Daemon, startLedger, startModel, TIMEOUT_MS, until } from "./servers.mjs";

const INSTRUCTIONS = "You work in a depot, and see to it that every waiting parcel gets its label.";
const CALL_NAME = /label_waiting_[\da-f]{6}/;
const ROUTINE = {
  action: "add",
  kind: "routine",
  title: "label_waiting",
  text: "({dock}) Prints a label for each parcel that waits at a dock, and returns the results.",
  code: `function* label_waiting({ dock }) {
    const [parcels] = yield [["list_parcels", { dock }]];
    return (yield JSON.parse(parcels).map((parcel) => ["print_label", { parcel }])).join(", ");
  }`,
  example: "",
  place: "agent",
  runs: [],
  when: [],
};
const LABELLED = /^\[script \w+ called: list_parcels 1, print_label 2\]\nlabelled 11, labelled 12$/;

/** @typedef {[tool: string, input: object]} Call */
/** @type {Call[]} */
const BY_HAND = [
  ["list_parcels", { dock: "north" }],
  ["print_label", { parcel: 11 }],
  ["print_label", { parcel: 12 }],
];

/** @type {number[]} */
const labelled = [];
const functions = {
  list_parcels: () => [11, 12],
  print_label: (/** @type {{ parcel: number }} */ { parcel }) => {
    labelled.push(parcel);
    return `labelled ${parcel}`;
  },
};
const tools = {
  list_parcels: tool({
    description: "Lists the parcels at a dock.",
    inputSchema: z.object({ dock: z.string() }),
    execute: functions.list_parcels,
  }),
  print_label: tool({
    description: "Prints a parcel's label.",
    inputSchema: z.object({ parcel: z.number() }),
    execute: functions.print_label,
  }),
};

/** @param {string} prompt */
function routineCall(prompt) {
  const [name] = CALL_NAME.exec(prompt) ?? [];
  return name && `return yield* ${name}({ dock: "south" });`;
}

/**
 * The calls of the agents' model, by the request that it gets. By default, it takes a routine if it is told of one.
 * @type {(request: string) => Call[]}
 */
let plan = (request) => {
  const code = routineCall(request);
  return code ? [["script", { code }]] : BY_HAND;
};

const agentsModel = await startModel((request) => {
  /** @type {{ messages: { role: string }[] }} */
  const { messages } = JSON.parse(request);
  const call = plan(request)[messages.filter(({ role }) => role === "tool").length];
  if (!call) {
    return { content: "All parcels have their labels." };
  }
  const [name, input] = call;
  return { tool_calls: [{ id: randomUUID(), type: "function", function: { name, arguments: JSON.stringify(input) } }] };
});
const writer = await startModel((request) => {
  const operations = request.includes("ROUTINES") && !request.includes("label_waiting") ? [ROUTINE] : [];
  return { content: JSON.stringify({ operations, terms: [] }) };
});
const siteA = await Daemon.startSite("init", "--model", "writer", "--model-url", `${writer.url}/v1`);
const siteB = await Daemon.startSite("join", (await siteA.cli("fleet", "init")).ticket);
const gatewayA = await siteA.startGateway(agentsModel.url);
const gatewayB = await siteB.startGateway(agentsModel.url);
after(async () => {
  await Promise.all([gatewayA.stop(), gatewayB.stop()]);
  await Promise.all([siteA.remove(), siteB.remove()]);
  agentsModel.stop();
  writer.stop();
});

/**
 * A run of an agent that knows only a gateway's address.
 * @param {{ url: string }} gateway
 * @param {import("ai").ToolSet} offered
 */
async function work({ url }, offered = tools) {
  const name = randomUUID();
  const options = { gateway: `${url}/v1`, timeoutMs: TIMEOUT_MS };
  const generate = withScript(generateText, options);
  const { steps } = await generate({
    model: createOpenAI({ baseURL: options.gateway, apiKey: "unused" }).chat("scripted"),
    instructions: INSTRUCTIONS,
    prompt: "Label the parcels that are waiting.",
    tools: offered,
    stopWhen: isStepCount(10),
    headers: { "Folklore-Run": name },
  });
  const ended = await fetch(`${url}/folklore/end`, { method: "POST", headers: { "Folklore-Run": name } });
  assert.ok(ended.ok, await ended.text());
  return { name, steps };
}

/**
 * Asserts that a run at site B took two turns, and has the routine's calls once.
 * @param {string} name
 */
async function assertRecorded(name) {
  const { cost } = (await siteB.cli("why", name)).run;
  assert.deepEqual([cost.turns, cost.tool_calls], [2, 3]);
}

// Site A learns from runs that make every call by hand.
for (let runs = 0; runs < 3; runs++) {
  assert.equal((await work(gatewayA)).steps.length, BY_HAND.length + 1);
}
await siteA.cli("jobs", "retry", "attempts");
await until(async () => JSON.stringify(await siteB.cli("list")).includes(ROUTINE.title));
const memory = new Memory({ home: siteB.home, project: "gateway", timeoutMs: TIMEOUT_MS });

test("behind another site's gateway, the SDK runs the learned routine", async () => {
  labelled.length = 0;
  const { name, steps } = await work(gatewayB);
  assert.match(String(steps[0]?.toolResults[0]?.output), LABELLED);
  assert.deepEqual(labelled, [11, 12]);
  await assertRecorded(name);
});

test("with memory.run at another site, the SDK runs the learned routine", async () => {
  const definitions = await scriptToolDefinitions(tools);
  const run = await memory.run("Label the parcels.", { systemPrompt: INSTRUCTIONS, tools: definitions });
  const model = callingInTurn(["script", { code: routineCall(run.context.text) }]);
  const generate = withScript(generateText, { memory, timeoutMs: TIMEOUT_MS });
  await generate({
    model,
    tools,
    prompt: "Label the parcels.",
    stopWhen: isStepCount(5),
    onStepEnd: (step) => run.record(step),
  });
  await run.end();
  assert.match(lastResult(model), LABELLED);
  await assertRecorded(run.name);

  const plain = await memory.run("Label the parcels.", { systemPrompt: INSTRUCTIONS, tools: definitions.slice(0, -1) });
  assert.doesNotMatch(plain.context.text, CALL_NAME);
  await plain.end();
});

test("a routine stops before a tool that needs approval", async () => {
  labelled.length = 0;
  const { steps } = await work(gatewayB, { ...tools, print_label: { ...tools.print_label, needsApproval: true } });
  assert.match(String(steps[0]?.toolResults[0]?.output), /called: list_parcels 1\]\n.*print_label needs approval/);
  assert.deepEqual(labelled, []);
});

test("a table of functions runs the learned routine, through the daemon and through the gateway", async () => {
  const script = new ScriptTool(functions, { memory, timeoutMs: TIMEOUT_MS });
  const definitions = [...Object.keys(functions).map((name) => ({ name })), script.definition];
  const run = await memory.run("Label the parcels.", { systemPrompt: INSTRUCTIONS, tools: definitions });
  const code = routineCall(run.context.text) ?? assert.fail("the run has no routine");
  assert.match(await script.run(code), LABELLED);
  assert.match(await new ScriptTool(functions, { gateway: gatewayB.url, timeoutMs: TIMEOUT_MS }).run(code), LABELLED);
  await run.end();
});

test("a script gets an MCP result in the form that its model reads, from which routines are written", async (t) => {
  const client = await startLedger(t);
  plan = () => [
    ["entries", {}],
    ["script", { code: 'return (yield [["entries", {}]])[0];' }],
  ];
  await work(gatewayB, await client.tools());
  /** @type {{ messages: { role: string, content: string }[] }} */
  const { messages } = JSON.parse(agentsModel.requests.at(-1)?.replace(/^\S+ /, "") ?? "");
  const [direct, scripted] = messages.filter(({ role }) => role === "tool").map(({ content }) => content);
  assert.match(direct ?? "", /"text":"\[\]"/);
  assert.equal(scripted?.split("\n")[1], direct);
});
