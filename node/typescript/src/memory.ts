import { randomBytes } from "node:crypto";
import { resolve } from "node:path";

import { endRun, selectLessons } from "./calls.js";
import { defaultHome, type Endpoint, findDaemon } from "./daemon.js";
import { expectedText, gradeOptions, graderText, outcomeName, scoreOf } from "./grades.js";
import { checkedToken, checkUrl } from "./http.js";
import { type EndOptions, Run } from "./run.js";
import { clip, MAX_PROMPT_BYTES, MAX_TASK_BYTES } from "./text.js";
import { Transport } from "./transport.js";
import type { Context, Outcome, RequestOf, ResponseOf, RunResult } from "./types.js";

/** What fits into a tag after "project:". */
const MAX_PROJECT_BYTES = 56;

export interface MemoryOptions {
  /** A remote daemon. Defaults to `FOLKLORE_URL` unless `home` is given. */
  url?: string;
  /** The token for `url`. Defaults to `FOLKLORE_TOKEN`. */
  token?: string;
  /** A local daemon's directory. Defaults to that of the `folklore` command. */
  home?: string;
  /** The bank to use. Naming one also copies open runs to its members, and leaves out followed banks. */
  bank?: string;
  /** Tags what runs teach, and adds the project's lessons to their context. */
  project?: string;
  /**
   * Where the runs take place, such as "staging". They get production's lessons too, and what they teach stays there.
   * So do their names and grades. Defaults to `FOLKLORE_ENVIRONMENT`, or else to production.
   */
  environment?: string;
  /** The time for a call, including its retries. Defaults to 30 seconds. */
  timeoutMs?: number;
  /** How often to repeat a call while the daemon is unavailable. Defaults to 3. */
  retries?: number;
}

export interface RunOptions extends Pick<RequestOf<"/v1/begin">, "name" | "agent" | "domain" | "tags" | "tools"> {
  /** Whose lessons the run gets and teaches. Without it, a fleet infers the agent from `systemPrompt` and `tools`. */
  agentName?: string;
  /**
   * The agent's, so that lessons keep the labels and codes in it. A fleet's site stores the sentences that several
   * graded runs have in common, and sends them to the model that writes rules.
   */
  systemPrompt?: string;
}

/** A client of one Folklore daemon, which must be running. */
export class Memory {
  readonly #transport: Transport;
  readonly #scope: Pick<RequestOf<"/v1/context">, "bank" | "project" | "environment" | "other_banks">;

  constructor(options: MemoryOptions = {}) {
    const { bank, project, timeoutMs = 30_000, retries = 3 } = options;
    const environment = (options.environment || process.env.FOLKLORE_ENVIRONMENT)?.trim() || undefined;
    if (project && Buffer.byteLength(project) > MAX_PROJECT_BYTES) {
      throw new TypeError(`a project name has at most ${MAX_PROJECT_BYTES} bytes`);
    }
    this.#transport = new Transport(endpointFinder(options), timeoutMs, retries, environment);
    this.#scope = { bank, project, environment, other_banks: bank ? "none" : "followed" };
  }

  /** Begins a run, and gets the lessons for its task. */
  async run(task: string, options: RunOptions = {}): Promise<Run> {
    const { name, agent, domain, tags = [], tools } = options;
    const { bank, project, environment } = this.#scope;
    const systemPrompt = options.systemPrompt && clip(options.systemPrompt, MAX_PROMPT_BYTES);
    const begun = await this.#transport.call("/v1/begin", {
      task: clip(task, MAX_TASK_BYTES),
      // With a name, the daemon can recognise a retry of this request.
      name: name ?? randomBytes(8).toString("hex"),
      bank,
      agent_name: options.agentName,
      agent,
      domain,
      environment,
      tags: project ? [...tags, `project:${project.toLowerCase()}`] : tags,
      system_prompt: systemPrompt,
      tools,
    });
    const scope = { ...this.#scope, bank: begun.bank, run: begun.run };
    const run = new Run(begun.name, this.#transport, scope, systemPrompt);
    run.context = await run.recall(task);
    return run;
  }

  /** The lessons for a task or, with `error`, for a failed command's output. No outcome counts for them. */
  async context(query: string, { error = false } = {}): Promise<Context> {
    return selectLessons(this.#transport, { ...this.#scope, query: clip(query), error });
  }

  /**
   * Grades a run of this environment at any site, or changes its grade. `run` is its name, listed id or trace id.
   * If its site is out of reach, the result is `waiting`: this site keeps the grade, and delivers it later.
   */
  async grade(
    run: string,
    outcome: Outcome | boolean | number | null,
    details?: Omit<EndOptions, "reason"> | string | null,
  ): Promise<RunResult> {
    const options = gradeOptions<EndOptions>(details);
    const correction = graderText(options.correction);
    const expected = expectedText(options.expected);
    const score = scoreOf(outcome, options.passMark);
    const grade = outcomeName(outcome, options.passMark);
    const { environment } = this.#scope;
    return endRun(this.#transport, { run, environment, outcome: grade, score, correction, expected });
  }

  /** Says what would have been right in an ended run, given by its name or its digest. */
  async correct(run: string, correction: unknown, outcome: Outcome | boolean = "failure"): Promise<RunResult> {
    const text = graderText(correction);
    if (!text) {
      throw new TypeError("the correction is empty: say what would have been right");
    }
    return this.grade(run, outcome, text);
  }

  /**
   * Sends one request of a script. It is never retried, because the daemon may have begun the next round.
   * @internal
   */
  postScript(request: RequestOf<"/v1/script">, signal: AbortSignal): Promise<ResponseOf<"/v1/script">> {
    return this.#transport.callOnce("/v1/script", { ...request, bank: this.#scope.bank }, signal);
  }
}

function endpointFinder(options: MemoryOptions): () => Promise<Endpoint> {
  if (options.url && options.home) {
    throw new TypeError("give either url or home");
  }
  const url = options.home ? undefined : options.url || process.env.FOLKLORE_URL;
  if (!url) {
    const home = resolve(options.home || defaultHome());
    return () => findDaemon(home);
  }
  checkUrl(url, "https://memory.example.com:8443");
  const token = checkedToken(options.token ?? process.env.FOLKLORE_TOKEN ?? "");
  return () => Promise.resolve({ url: url.replace(/\/+$/, ""), token });
}
