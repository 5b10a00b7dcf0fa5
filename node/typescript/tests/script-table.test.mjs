import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";

import { Memory, ScriptTool } from "folklore-memory";

import { collectWarnings, Daemon, startModel, startServer, TIMEOUT_MS } from "./servers.mjs";

const PAY_TWICE = 'yield [["pay", { bill: 1 }]]; yield [["pay", { bill: 2 }]]; return "paid";';

const daemon = await Daemon.start();
const options = { memory: new Memory({ home: daemon.home }), timeoutMs: TIMEOUT_MS };
after(() => daemon.remove());

/** @param {() => unknown} [afterPaying] */
function bank(afterPaying) {
  /** @type {number[]} */
  const paid = [];
  /** @param {{ bill: number }} input */
  const pay = async ({ bill }) => {
    paid.push(bill);
    await afterPaying?.();
    return { receipt: `R${bill}` };
  };
  return { paid, pay };
}

test("a script carries results into later calls, and gets errors as text", async () => {
  const { paid, pay } = bank();
  const functions = {
    pay,
    bills: () => [4, 7],
    audit: () => Promise.reject(new RangeError("the books are closed")),
    total: () => {
      const shared = new Map([[1, 10n]]);
      const total = { first: shared, second: shared, self: {} };
      total.self = total;
      return total;
    },
  };
  const answer = await new ScriptTool(functions, options).run(`
    const [bills] = yield [["bills", {}]];
    const receipts = yield JSON.parse(bills).map((bill) => ["pay", { bill }]);
    return [...receipts, ...(yield [["audit", {}], ["total", {}]])].join(" | ");`);
  assert.deepEqual(paid, [4, 7]);
  assert.match(answer, /^\[script \w+ called: bills 1, pay 2, audit 1 \(1 failed\), total 1\]\n/);
  const total = '{"first":{"1":10},"second":{"1":10},"self":"[circular]"}';
  assert.ok(answer.endsWith(`{"receipt":"R4"} | {"receipt":"R7"} | RangeError: the books are closed | ${total}`));
});

test("a script reaches nothing outside the table", async () => {
  const script = new ScriptTool({ pay: bank().pay }, options);
  for (const name of ["constructor", "script"]) {
    assert.match(await script.run(`yield [["${name}", {}]];`), /called: nothing\]\nThe script stopped/);
  }
});

test("an aborted script makes no further call, and says what it has done", async () => {
  const controller = new AbortController();
  const { paid, pay } = bank(() => controller.abort(new Error("the user left")));
  const answer = await new ScriptTool({ pay }, options).run(PAY_TWICE, { signal: controller.signal });
  assert.deepEqual(paid, [1]);
  assert.match(answer, /interrupted: the user left.*- pay {"bill":1}/s);
});

test("a daemon that is killed and restarted in mid-script doubles no write", async (t) => {
  const warnings = collectWarnings(t);
  const { paid, pay } = bank(async () => {
    await daemon.kill();
    await daemon.cli("up", "--detach");
  });
  const answer = await new ScriptTool({ pay }, options).run(PAY_TWICE);
  assert.deepEqual(paid, [1]);
  assert.match(answer, /daemon has restarted.*- pay {"bill":1}\n.*{"receipt":"R1"}\nGo on with your other tools/s);
  assert.match(warnings(), /A script stopped/);
});

test("a request whose response is lost is not sent again, although the client retries others", async (t) => {
  collectWarnings(t);
  const { http, token } = await daemon.notice();
  let requests = 0;
  const proxy = await startServer(async (request, response) => {
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    const reply = await fetch(`http://${http}${request.url}`, { method: "POST", headers, body: await text(request) });
    requests += 1;
    response.writeHead(requests === 2 ? 503 : reply.status).end(requests === 2 ? "" : await reply.text());
  });
  t.after(proxy.stop);
  const { paid, pay } = bank();
  const memory = new Memory({ url: proxy.url, token, retries: 5 });
  const answer = await new ScriptTool({ pay }, { ...options, memory }).run(PAY_TWICE);
  assert.deepEqual([paid, requests], [[1], 2]);
  assert.match(answer, /HTTP 503.*- pay {"bill":1}/s);
});

test("a response that repeats a round, or names a tool that was not offered, ends the script", async (t) => {
  collectWarnings(t);
  let tool = "pay";
  const server = await startServer((_, response) => {
    response.end(JSON.stringify({ script: "abc", round: 1, calls: [{ tool, arguments_json: '{"bill":1}' }] }));
  });
  t.after(server.stop);
  const { paid, pay } = bank();
  const script = new ScriptTool({ pay }, { ...options, memory: new Memory({ url: server.url, token: "any" }) });
  assert.match(await script.run(PAY_TWICE), /not the next round.*- pay {"bill":1}/s);
  tool = "toString";
  assert.match(await script.run(PAY_TWICE), /not the next round.*No call was made/s);
  assert.deepEqual(paid, [1]);
});

test("a gateway that hangs delays only the first script", async (t) => {
  collectWarnings(t);
  const gateway = await startServer(() => {});
  t.after(gateway.stop);
  const runOnce = () => new ScriptTool({ pay: bank().pay }, { gateway: gateway.url, timeoutMs: 200 }).run(PAY_TWICE);
  assert.match(await runOnce(), /no answer from .*No call was made.\nGo on with your other tools/s);
  assert.match(await runOnce(), /did not answer a moment ago/);
});

test("a gateway gets the token with the script", async (t) => {
  const gateway = await startServer(({ url, headers }, response) => {
    response.end(JSON.stringify({ ok: true, text: `${url} ${headers["folklore-token"]}` }));
  });
  t.after(gateway.stop);
  const runWith = (/** @type {import("folklore-memory").ScriptToolOptions} */ route) =>
    new ScriptTool({}, { ...route, timeoutMs: TIMEOUT_MS }).run("");
  assert.equal(await runWith({ gateway: `${gateway.url}/v1`, token: "secret" }), "/folklore/script secret");
  assert.equal(await runWith({ gateway: `${gateway.url}/token/secret/v1` }), "/token/secret/folklore/script undefined");
});

test("a model provider that is no gateway gets no script", async (t) => {
  collectWarnings(t);
  const provider = await startModel();
  t.after(provider.stop);
  const script = new ScriptTool({ pay: bank().pay }, { gateway: `${provider.url}/v1`, timeoutMs: TIMEOUT_MS });
  assert.match(await script.run(PAY_TWICE), /no Folklore gateway/);
  assert.deepEqual(provider.requests, ["/folklore/health "]);
});

test("a wrong setup throws, and a model's wrong argument does not", async () => {
  const { pay } = bank();
  assert.throws(() => new ScriptTool({ script: pay }, options), /already has a tool named `script`/);
  assert.throws(() => new ScriptTool({ pay }, { ...options, needsApproval: ["pya"] }), /no function of the table: pya/);
  assert.throws(() => new ScriptTool({ pay }, { ...options, token: "secret" }), /either memory, or gateway/);
  assert.throws(() => new ScriptTool({ pay }), /no gateway/);
  // @ts-expect-error A model may leave the argument out.
  assert.match(await new ScriptTool({ pay }, options).run(undefined), /needs the argument `code`/);
});
