// Runs the official MCP conformance scenarios that apply to Folklore against a temporary daemon.
// Usage: node tests/integrations/mcp-conformance.mjs [PATH_TO_FOLKLORE]

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";

const SUITE = "@modelcontextprotocol/conformance@0.2.0-alpha.12";
const COMMON = ["tools-list", "resources-list", "prompts-list", "dns-rebinding-protection"];
const SCENARIOS = {
  "2026-07-28": [
    ...COMMON,
    "caching",
    "sep-2164-resource-not-found",
    "server-sse-multiple-streams",
    "http-header-validation",
    "server-stateless",
  ],
  "2025-11-25": [...COMMON, "server-initialize", "ping"],
};
// These checks call diagnostic tools that only the suite's reference server has.
const NEED_FIXTURES = [
  "sep-2575-server-rejects-undeclared-capability",
  "sep-2575-missing-capability-http-400",
];

const program = process.argv[2] ?? "target/debug/folklore";
const scratch = fs.mkdtempSync(path.join(os.tmpdir(), "folklore-conformance-"));
const home = path.join(scratch, "home");
const folklore = (...args) => execFileSync(path.resolve(program), ["--data", home, ...args], { env: {} });

// The suite cannot send a token. Only the proxy's own address is rewritten, so a foreign Host or Origin stays.
async function startProxy(daemon) {
  const proxy = http.createServer((request, response) => {
    const own = `127.0.0.1:${proxy.address().port}`;
    const headers = request.rawHeaders.map((text) => text.replace(own, daemon.http));
    headers.push("Authorization", `Bearer ${daemon.token}`);
    const upstream = http.request(`http://${daemon.http}/mcp`, { method: request.method, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode, reply.rawHeaders)),
    );
    request.pipe(upstream).on("error", () => response.destroy());
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${proxy.address().port}/mcp`;
}

async function passes(url, version, scenario) {
  const output = fs.mkdtempSync(path.join(scratch, "result-"));
  const args = ["-y", SUITE, "server", "--url", url, "--spec-version", version, "--scenario", scenario, "-o", output];
  await once(spawn("npx", args, { stdio: ["ignore", "ignore", "inherit"] }), "exit");
  const files = fs.readdirSync(output, { recursive: true }).filter((name) => name.endsWith("checks.json"));
  const checks = files.flatMap((name) => JSON.parse(fs.readFileSync(path.join(output, name))));
  const { SUCCESS = [], FAILURE = [], WARNING = [], SKIPPED = [] } = Object.groupBy(checks, (check) => check.status);
  console.log(`${version} ${scenario}: ${SUCCESS.length} of ${SUCCESS.length + FAILURE.length} checks passed`);
  for (const check of [...FAILURE, ...WARNING, ...SKIPPED]) {
    const status = NEED_FIXTURES.includes(check.id) ? "expected" : check.status;
    console.log(`  ${status} ${check.id}: ${check.errorMessage ?? check.description}`);
  }
  return SUCCESS.length > 0 && FAILURE.every((check) => NEED_FIXTURES.includes(check.id));
}

try {
  folklore("up", "--detach");
  const url = await startProxy(JSON.parse(fs.readFileSync(path.join(home, "daemon.json"))));
  for (const [version, scenarios] of Object.entries(SCENARIOS)) {
    for (const scenario of scenarios) {
      if (!(await passes(url, version, scenario))) process.exitCode = 1;
    }
  }
} finally {
  folklore("down");
  fs.rmSync(scratch, { recursive: true });
}
