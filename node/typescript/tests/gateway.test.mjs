import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, test } from "node:test";

import { createOpenAI } from "@ai-sdk/openai";
import { generateText } from "ai";
import { reportOutcome } from "folklore-memory";

import { collectWarnings, Daemon, startModel, TIMEOUT_MS } from "./servers.mjs";

const model = await startModel();
const daemon = await Daemon.start();
const { url, stop } = await daemon.startGateway(model.url);
const options = { gateway: `${url}/v1`, timeoutMs: TIMEOUT_MS };
after(async () => {
  await stop();
  await daemon.remove();
  model.stop();
});

/**
 * @param {string} baseURL
 * @param {Record<string, string>} headers
 */
async function callModel(baseURL, headers) {
  const provider = createOpenAI({ baseURL, apiKey: "unused" });
  await generateText({ model: provider.chat("scripted"), prompt: "Refund order 12", headers });
}

test("the outcome reaches the run, wherever its model calls had the token", async () => {
  await callModel(`${url}/token/secret/v1`, { "Folklore-Run": "in-url" });
  assert.equal(await reportOutcome("in-url", "success", { ...options, gateway: `${url}/token/secret/v1/` }), true);
  await callModel(options.gateway, { "Folklore-Run": "in-header", "Folklore-Token": "secret" });
  assert.equal(await reportOutcome("in-header", "failure", { ...options, token: "secret" }), true);
  assert.match(JSON.stringify(await daemon.cli("why", "in-url")), /"outcome":"success"/);
  assert.match(JSON.stringify(await daemon.cli("why", "in-header")), /"outcome":"failure"/);
});

test("the outcome reaches the run of its environment, which has its agent's name", async () => {
  const headers = { "Folklore-Run": "replayed", "Folklore-Agent": "packer" };
  await callModel(options.gateway, { ...headers, "Folklore-Environment": "staging" });
  await callModel(options.gateway, headers);
  assert.equal(await reportOutcome("replayed", "failure", { ...options, environment: "staging" }), true);
  const listed = JSON.stringify(await daemon.cli("runs", "--all", "--agent", "packer"));
  /** @type {{ runs: { environment?: string, outcome: string | null }[] }} */
  const { runs } = JSON.parse(listed);
  const failed = runs.filter((run) => run.outcome === "failure").map((run) => run.environment);
  assert.deepEqual([runs.length, failed], [2, ["staging"]]);
});

test("a Boolean is an outcome, a number is a name, and null is no correction", async () => {
  await callModel(options.gateway, { "Folklore-Run": "1207" });
  const details = { ...options, gateway: new URL(options.gateway), correction: null, token: null };
  assert.equal(await reportOutcome(1207, false, details), true);
  assert.match(JSON.stringify(await daemon.cli("why", "1207")), /"outcome":"failure"/);
  await assert.rejects(reportOutcome("job", true, null), /no gateway/);
});

test("an unknown run and a correction that no model reads are warned of", async (t) => {
  const warnings = collectWarnings(t);
  assert.equal(await reportOutcome("unknown", "success", { ...options, gateway: `${url}/token/secret/v1` }), false);
  assert.match(warnings(), /no request had the run 'unknown'/);
  assert.doesNotMatch(warnings(), /secret/);
  await callModel(options.gateway, { "Folklore-Run": "corrected" });
  assert.equal(await reportOutcome("corrected", "failure", { ...options, correction: "Ask first." }), false);
  assert.match(warnings(), /the correction was not kept/);
});

test("a server that is no gateway does not get the correction, and an absent one does not throw", async (t) => {
  const warnings = collectWarnings(t);
  const provider = await startModel();
  t.after(provider.stop);
  const elsewhere = { ...options, gateway: `${provider.url}/v1`, correction: "Ask first.", retryForMs: 200 };
  assert.equal(await reportOutcome("job", "failure", elsewhere), false);
  assert.deepEqual(provider.requests, ["/folklore/health "]);
  assert.match(warnings(), /no Folklore gateway/);
  provider.stop();
  assert.equal(await reportOutcome("job", "failure", elsewhere), false);
  assert.match(warnings(), /no answer from 127\.0\.0\.1/);
});

test("a grade is sent again until it is stored", async (t) => {
  const warnings = collectWarnings(t);
  // Each attempt asks for the gateway's health first.
  const statuses = [502, 200, 503, 200, 200];
  const body = JSON.stringify({ ok: true, queued: 0, stored: true, warning: "its run may lack steps" });
  const server = createServer((_, response) => response.writeHead(statuses.shift() ?? 400).end(body));
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  const details = { ...options, gateway: `http://127.0.0.1:${port}`, correction: "Ask first." };
  assert.equal(await reportOutcome("job", "failure", details), true);
  assert.deepEqual(statuses, []);
  assert.match(warnings(), /may lack steps/);
});

test("malformed arguments throw", async () => {
  for (const run of ["", " job", "job\n", "jöb", "x".repeat(201)]) {
    await assert.rejects(reportOutcome(run, "success", options), /a run's name/);
  }
  // @ts-expect-error The gateway knows only two outcomes.
  await assert.rejects(reportOutcome("job", "partial", options), /must be "success" or "failure"/);
  await assert.rejects(reportOutcome("job", "success", { gateway: "127.0.0.1:7878" }), /must look like/);
  await assert.rejects(reportOutcome("job", "success"), /no gateway/);
});
