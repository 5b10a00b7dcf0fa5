import assert from "node:assert/strict";
import { copyFile, mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import { generateText, stepCountIs, tool } from "ai";
import { FolkloreError, Memory, toolAction } from "folklore-memory";
import { z } from "zod";

import { callingInTurn } from "./models.mjs";
import { collectWarnings, Daemon, startModel, TIMEOUT_MS, until } from "./servers.mjs";

const NO_LABEL = "the order has no label, call print_label first";

const model = await startModel();
const reflecting = await Daemon.start(model.url);
const daemon = await Daemon.start();
const memory = new Memory({ home: daemon.home, timeoutMs: TIMEOUT_MS });
after(async () => {
  await Promise.all([daemon.remove(), reflecting.remove()]);
  model.stop();
});

test("an environment's lesson reaches only its own runs", async () => {
  const options = { home: daemon.home, timeoutMs: TIMEOUT_MS, project: "depot" };
  const staging = new Memory({ ...options, environment: "staging" });
  const error = "exit 127\nbash: ./pack.sh: Permission denied";
  const run = await staging.run("Pack the crates", { domain: "coding" });
  await run.step("./pack.sh", error);
  await run.step("chmod +x pack.sh", "exit 0");
  await run.step("./pack.sh", "exit 0\npacked");
  await run.end("success");
  assert.match((await staging.context(error, { error: true })).text, /this environment \(staging\)/);
  assert.equal((await new Memory(options).context(error, { error: true })).text, "");
});

function warehouseTools() {
  let hasLabel = false;
  const inputSchema = z.object({ order: z.number() });
  const printLabel = async () => {
    hasLabel = true;
    return { printed: true };
  };
  const shipOrder = async () => {
    if (!hasLabel) {
      throw new Error(NO_LABEL);
    }
    return "shipped";
  };
  return {
    print_label: tool({ inputSchema, execute: printLabel }),
    ship_order: tool({ inputSchema, execute: shipOrder }),
  };
}

test("an AI SDK agent's recovery gives a later run the fix, and that run's outcome counts for it", async () => {
  const first = await memory.run("Ship order 12");
  await generateText({
    model: callingInTurn(["ship_order", { order: 12 }], ["print_label", { order: 12 }], ["ship_order", { order: 12 }]),
    prompt: `Ship order 12\n\n${first.context.text}`,
    tools: warehouseTools(),
    stopWhen: stepCountIs(5),
    onStepEnd: (step) => first.record(step),
  });
  const result = await first.end();
  assert.equal(result.steps, 4);
  assert.equal(result.lessons.length, 1);
  const { cost } = (await daemon.cli("why", first.name)).run;
  assert.deepEqual([cost.turns, cost.input_tokens, cost.output_tokens, cost.estimated], [4, 4, 4, false]);

  const second = await memory.run("Empty the loading bay");
  const fix = await second.step(toolAction("ship_order", { order: 31 }), NO_LABEL, { returncode: 1 });
  assert.match(fix.text, /first call `print_label`/);
  assert.deepEqual(second.lessons, result.lessons);
  await second.end("success");
  await daemon.cli("sync");
  assert.match((await memory.context(NO_LABEL, { error: true })).text, /1 of 1 graded run passed/);
});

test("a run has its task's lessons, and gets none twice", async () => {
  await daemon.cli("teach", "--all-projects", "--when", "two cards", "Refund each card separately.");
  const run = await memory.run("Refund an order that was paid with two cards");
  assert.match(run.context.text, /\| Refund each card separately\./);
  assert.equal((await run.recall("It was paid with two cards")).text, "");
});

test("corrections reach the model, at the end of a run and after it", async () => {
  const memory = new Memory({ home: reflecting.home });
  const run = await memory.run("What is the dividend yield?");
  await run.step("respond: 7.00");
  assert.equal((await run.end("failure", { correction: "It is 0.07." })).queued, 1);
  await run.end("failure", { correction: "Use a fraction." });
  await memory.correct(run.name, "Give three places.");
  await until(() => model.requests.some((it) => /It is 0\.07.*Use a fraction.*Give three places/.test(it)));
});

test("a grader's Booleans, errors and objects are converted", async () => {
  const memory = new Memory({ home: reflecting.home });
  const run = await memory.run("Which account pays for a lost parcel?");
  await run.step("respond: returns");
  assert.equal((await run.end(true, { correction: null, reason: null })).outcome, "success");
  assert.equal((await run.end(false, "Ask the carrier.")).outcome, "failure");
  await run.end(false, { correction: new RangeError("wrong account") });
  await memory.correct(run.name, { account: "claims" }, false);
  await until(() => model.requests.some((it) => /Ask the carrier.*wrong account.*account: 'claims'/.test(it)));
  for (const absent of [null, undefined, false, NaN, [], {}]) {
    await assert.rejects(memory.correct(run.name, absent), /the correction is empty/);
  }
});

test("a correction that no model reads is warned of, and one that is too long is refused", async (t) => {
  const warnings = collectWarnings(t);
  const run = await memory.run("What is the dividend yield?");
  await run.step("respond: 7.00");
  await assert.rejects(run.end("failure", { correction: "x".repeat(16_385) }), { code: "bad-request" });
  await run.end("failure", { correction: "It is 0.07." });
  assert.match(warnings(), /the correction was not kept/);
  await assert.rejects(memory.correct("no-such-run", "It is 0.07."), { name: "FolkloreError", code: "not-found" });
  await assert.rejects(memory.correct(run.name, " "), TypeError);
});

test("parallel steps, huge outputs and broken characters are all stored", async () => {
  const run = await memory.run("Read the logs");
  const outputs = [`first ${"é😀 word ".repeat(400_000)} last`, "half \ud83d", "x".repeat(1_000_000)];
  await Promise.all(outputs.map((output, index) => run.step(`cat log${index}`, output)));
  assert.equal((await run.end()).steps, outputs.length);
  await assert.rejects(run.step("cat late"), FolkloreError);
});

test("steps wait for a daemon that restarts", async (t) => {
  const warnings = collectWarnings(t);
  const run = await new Memory({ home: daemon.home, retries: 0 }).run("Count the pallets");
  await daemon.cli("down");
  await run.step("count north", "3");
  assert.match(warnings(), /keeps its steps .*`folklore up --detach/);
  await assert.rejects(run.end("success"), { code: "unavailable" });
  await daemon.cli("up", "--detach");
  await run.step("count south", "4");
  assert.equal((await run.end("success")).steps, 2);
});

test("a daemon at a URL needs its token", async () => {
  const { http, token } = await daemon.notice();
  const url = `http://${http}/`;
  assert.equal((await new Memory({ url, token }).context("which wine goes with fish")).text, "");
  await assert.rejects(new Memory({ url, token: "wrong" }).context("wine"), { code: "refused" });
  assert.throws(() => new Memory({ url }), /folklore token create/);
  assert.throws(() => new Memory({ url: http, token }), /must look like/);
});

test("a copy of a home does not reach the original's daemon", async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "folklore-npm-"));
  const home = folder.path;
  await copyFile(join(daemon.home, "daemon.json"), join(home, "daemon.json"));
  await assert.rejects(new Memory({ home, retries: 0 }).context("wine"), /no daemon runs/);
});

test("an ended run takes scores and new outcomes", async () => {
  const run = await memory.run("Quote the freight rate.");
  await run.end(true);
  assert.equal((await run.end(1, { passMark: 3 })).outcome, "failure");
  assert.equal((await memory.grade(run.name, 0.7, { passMark: 0.7 })).outcome, "success");
  await assert.rejects(memory.grade(run.name, 0.7), /passMark/);
});

test("a provider's usage is counted as it is, and an unreadable one only warns", async (context) => {
  const warnings = collectWarnings(context);
  const run = await memory.run("Count the pallets");
  run.addUsage({ input_tokens: 10, cache_read_input_tokens: 90, output_tokens: 7 }, { durationMs: 1500 });
  run.addUsage({ words: 12 });
  await run.step("count_pallets {}", "12");
  run.addUsage({ prompt_tokens: 120, completion_tokens: 3 }, { model: "small" });
  assert.equal((await run.end("success")).steps, 1);
  const { cost } = (await daemon.cli("why", run.name)).run;
  assert.deepEqual([cost.turns, cost.input_tokens, cost.cached_input_tokens, cost.output_tokens], [2, 220, 90, 10]);
  assert.deepEqual([cost.models.length, cost.models[0].model, cost.models[0].input_tokens], [1, "small", 120]);
  assert.ok(cost.duration_ms >= 1500);
  assert.match(warnings(), /'usage' has no token counts/);
});
