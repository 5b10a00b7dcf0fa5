// Real daemons and gateways on loopback, from the program in FOLKLORE_PROGRAM, and a scripted model server.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { createMCPClient } from "@ai-sdk/mcp";
import { Experimental_StdioMCPTransport } from "@ai-sdk/mcp/mcp-stdio";

const PROGRAM = process.env.FOLKLORE_PROGRAM ?? assert.fail("FOLKLORE_PROGRAM must name the folklore program");
export const TIMEOUT_MS = 120_000;

/** @param {() => unknown} condition */
export async function until(condition) {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!(await condition())) {
    assert.ok(performance.now() < deadlineMs, `timed out waiting for ${condition}`);
    await sleep(25);
  }
}

/**
 * Returns a function that gives the warnings of a test so far.
 * @param {import("node:test").TestContext} test
 */
export function collectWarnings(test) {
  const { mock } = test.mock.method(process, "emitWarning", () => {});
  return () => mock.calls.map((call) => call.arguments[0]).join("\n");
}

/**
 * A model for Chat Completions, which keeps the requests. By default it answers with an empty list of lessons.
 * @param {(body: string) => object} answer Gives the fields of the assistant's message.
 */
export async function startModel(answer = () => ({ content: '{"operations": [], "lessons": []}' })) {
  /** @type {string[]} */
  const requests = [];
  const server = await startServer(async (request, response) => {
    const body = await text(request);
    requests.push(`${request.url} ${body}`);
    const message = { role: "assistant", ...answer(body) };
    response.setHeader("Content-Type", "application/json");
    response.end(JSON.stringify({ choices: [{ index: 0, message, finish_reason: "stop" }] }));
  });
  return { ...server, requests };
}

/** @param {import("node:http").RequestListener} listener */
export async function startServer(listener) {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  const stop = () => server.close().closeAllConnections();
  return { url: `http://127.0.0.1:${port}`, stop };
}

/**
 * Starts an MCP server for the time of a test, and returns its client.
 * @param {import("node:test").TestContext} test
 */
export async function startLedger(test) {
  const client = await connectToLedger();
  test.after(() => client.close());
  return client;
}

export function connectToLedger() {
  const args = [join(import.meta.dirname, "ledger-server.mjs")];
  return createMCPClient({ transport: new Experimental_StdioMCPTransport({ command: process.execPath, args }) });
}

export class Daemon {
  /** @param {string} home */
  constructor(home) {
    this.home = home;
  }

  /** @param {string} [modelUrl] The server of the model that writes lessons. */
  static async start(modelUrl) {
    const daemon = new Daemon(await mkdtemp(join(tmpdir(), "folklore-npm-")));
    await daemon.cli("init");
    if (modelUrl) {
      const settings = `[induction]\nprovider = "openai"\nmodel = "scripted"\nurl = "${modelUrl}"\n`;
      await writeFile(join(daemon.home, "folklore.toml"), settings);
    }
    await daemon.cli("up", "--detach");
    return daemon;
  }

  /** @param {string[]} args Those of `folklore fleet`, such as `join TICKET`. */
  static async startSite(...args) {
    const daemon = new Daemon(await mkdtemp(join(tmpdir(), "folklore-npm-")));
    await daemon.cli("fleet", ...args);
    return daemon;
  }

  /** @param {string[]} args */
  async cli(...args) {
    const { stdout } = await promisify(execFile)(PROGRAM, ["--data", this.home, "--json", ...args]);
    return JSON.parse(stdout);
  }

  /** @param {string} upstream */
  async startGateway(upstream) {
    const args = ["--data", this.home, "gateway", "--upstream", upstream, "--listen", "127.0.0.1:0"];
    const gateway = spawn(PROGRAM, [...args, `--wait-ms=${TIMEOUT_MS}`], { stdio: ["ignore", "pipe", "ignore"] });
    const exit = once(gateway, "exit");
    const stop = async () => {
      gateway.kill();
      await exit;
    };
    for await (const url of createInterface(gateway.stdout)) {
      return { url, stop };
    }
    return assert.fail("the gateway did not start");
  }

  /** @returns {Promise<{ pid: number, http: string, token: string }>} */
  async notice() {
    return JSON.parse(await readFile(join(this.home, "daemon.json"), "utf8"));
  }

  /** @param {string} name */
  async stepsOf(name) {
    const { http, token } = await this.notice();
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    const body = JSON.stringify({ id: (await this.cli("why", name)).run.summary.id });
    const response = await fetch(`http://${http}/v1/runs/show`, { method: "POST", headers, body });
    return JSON.parse(await response.text()).steps;
  }

  /** Ends the daemon as a crash would, and waits until it takes no connection. */
  async kill() {
    const { pid, http } = await this.notice();
    process.kill(pid, "SIGKILL");
    await until(() =>
      fetch(`http://${http}/healthz`).then(
        () => false,
        () => true,
      ),
    );
  }

  async remove() {
    await this.cli("down");
    await rm(this.home, { recursive: true });
  }
}
