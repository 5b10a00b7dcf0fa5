import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";

const PROGRAM = process.env.FOLKLORE_PROGRAM ?? join(import.meta.dirname, "../../../target/debug/folklore");
/** Keeps a daemon from downloading a model. */
const OFFLINE = { HF_HUB_OFFLINE: "1" };

export type Step = [action: string, observation: string];

/** A real daemon, driven through its command line and HTTP API. */
export class Daemon {
  url = "";
  private token = "";
  private addresses?: string[];
  private child?: ChildProcess;
  private gateway?: ChildProcess;

  constructor(readonly home: string) {}

  /**
   * A restart keeps both ports, so both are reserved. Without `--listen`, the daemon would name its previous port for
   * peers, and could take it from another test that has reserved it meanwhile.
   */
  async start(): Promise<this> {
    this.addresses ??= [
      `--http=127.0.0.1:${await reservedPort()}`,
      `--listen=/ip4/127.0.0.1/tcp/${await reservedPort()}`,
    ];
    const child = spawn(PROGRAM, ["up", "--json", "--data", this.home, ...this.addresses], { env: OFFLINE });
    this.child = child;
    let log = "";
    child.stderr.on("data", (chunk) => (log += String(chunk)));
    const closed = once(child, "close");
    const [printed] = (await Promise.race([once(child.stdout, "data"), closed.then(() => [""])])) as [unknown];
    // With `--json`, an error is printed where the ready line would be.
    if (!String(printed).includes('"pid"')) {
      await closed;
      throw new Error(`the daemon did not start: ${String(printed)}\n${log}`);
    }
    const notice = JSON.parse(readFileSync(join(this.home, "daemon.json"), "utf8")) as { http: string; token: string };
    this.url = `http://${notice.http}`;
    this.token = notice.token;
    return this;
  }

  /** Starts a gateway that stops with the daemon, and returns its URL. */
  async startGateway(upstream: string, bank: string): Promise<string> {
    const args = ["--upstream", upstream, "--bank", bank, "--listen", "127.0.0.1:0", "--wait-ms", "30000"];
    const gateway = spawn(PROGRAM, ["gateway", "--data", this.home, ...args], { env: OFFLINE });
    this.gateway = gateway;
    return String(await once(gateway.stdout, "data")).trim();
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    if (this.gateway?.kill(signal)) await once(this.gateway, "exit");
    if (this.child?.kill(signal)) await once(this.child, "exit");
  }

  /** Keeps its connections open and answers on none, like a machine behind a cut link. */
  freeze(): void {
    this.child?.kill("SIGSTOP");
  }

  cli(...args: string[]): string {
    return run([...args, "--data", this.home], {});
  }

  /** Runs `team init` or `team join` in a checkout. */
  team(command: string, checkout: string, name: string): void {
    const args = ["team", command, "--yes", "--no-install", "--name", name, "--data", this.home];
    run(args, { PATH: process.env.PATH, HOME: this.home }, checkout);
  }

  /** The login link that a remote user gets with a new lasting token. */
  linkForToken(...tokenArgs: string[]): string {
    return run(["ui", "--url", this.url], { FOLKLORE_TOKEN: this.cli("token", "create", ...tokenArgs) });
  }

  async post<T>(route: string, body: object): Promise<T> {
    const headers = { authorization: `Bearer ${this.token}` };
    const response = await fetch(`${this.url}/v1/${route}`, { method: "POST", headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${route}: ${await response.text()}`);
    return (await response.json()) as T;
  }

  async teach(title: string, content: string, fields: object = {}): Promise<string> {
    return (await this.post<{ id: string }>("teach", { kind: "strategy", title, content, ...fields })).id;
  }

  /** Begins a run, and returns its handle. */
  async record(task: string, steps: Step[], fields: object = {}): Promise<string> {
    const { run } = await this.post<{ run: string }>("begin", { task, ...fields });
    for (const [index, [action, observation]] of steps.entries()) {
      await this.post("step", { run, n: index + 1, action, observation });
    }
    return run;
  }

  /** Sends the hook events of one turn of a coding agent, and returns its briefing without the invitation. */
  async converse(text: string, steps: Step[], fields: object = {}): Promise<string | undefined> {
    const origin = { agent: "codex", session: randomUUID(), project: randomUUID(), bank: "home", ...fields };
    const tools = steps.map(([action, observation]) => ({ type: "tool", action, observation }));
    const send = (kind: object) => this.post<{ context?: string }>("hook", { id: randomUUID(), origin, kind });
    const { context } = await send({ type: "prompt", text });
    for (const kind of [...tools, { type: "turn-end" }]) await send(kind);
    return context?.split("Folklore invites")[0]?.trimEnd();
  }

  /** Restarts the daemon with this `folklore.toml`. */
  async configure(toml: string): Promise<void> {
    await this.stop();
    writeFileSync(join(this.home, "folklore.toml"), toml);
    await this.start();
  }

  /** Ends a run, and queues a job for the model service at `base_url`. */
  async induce(run: string, base_url: string): Promise<void> {
    const { digest } = await this.post<{ digest: string }>("end", { run, outcome: "success" });
    await this.post("induce", { runs: [digest], backend: "openai", model: { model: "small", base_url } });
  }

  invite(guest: Daemon, name: string, bank = "home"): void {
    guest.cli("bank", "join", this.cli("bank", "invite", bank, "--name", name));
  }
}

/** A port that no other test gets while its daemon is down. See tests/src/ports.rs for how a connection reserves it. */
async function reservedPort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  connect(port, "127.0.0.1").unref();
  const [accepted] = (await once(server, "connection")) as [Socket];
  accepted.unref();
  server.close();
  return port;
}

function run(args: string[], env: NodeJS.ProcessEnv, cwd?: string): string {
  return execFileSync(PROGRAM, args, { env, cwd, encoding: "utf8", stdio: "pipe", maxBuffer: Infinity }).trim();
}
