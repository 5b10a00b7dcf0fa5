// Reports the outcome of a run whose model calls went through the gateway.

import { setTimeout as sleep } from "node:timers/promises";

import { FolkloreError, isUnavailable, warn } from "./errors.js";
import { postToGateway, requireGateway, rootUrl, tokenHeader } from "./gateway-http.js";
import { expectedText, gradeOptions, graderText, outcomeName, scoreOf } from "./grades.js";
import { FIRST_BACKOFF_MS } from "./transport.js";

/** What every model client can send in a header, within the gateway's limit. */
const RUN_NAME = /^[!-~]([ -~]{0,198}[!-~])?$/;
const MAX_BACKOFF_MS = 2_000;

export interface ReportOptions {
  /** What would have been right, in at most 16 KiB, or `null`. Other values are converted to text. */
  correction?: unknown;
  /** The right answer, which becomes an example if the bank has those on. Converted to text or JSON. */
  expected?: unknown;
  /** The lowest score that is a success, if the outcome is a score. */
  passMark?: number | null;
  /** What the model calls had in the header `Folklore-Environment`, if anything. */
  environment?: string | null;
  /**
   * The agent's base URL. Defaults to the first that is set of `FOLKLORE_GATEWAY`, `OPENAI_BASE_URL`,
   * `ANTHROPIC_BASE_URL`, `GOOGLE_GEMINI_BASE_URL` and `AZURE_OPENAI_ENDPOINT`.
   */
  gateway?: string | URL | null;
  /** The token, if the model calls had it in the header `Folklore-Token` and not in their base URL. */
  token?: string | null;
  /** The time for each attempt. Defaults to 10 seconds. */
  timeoutMs?: number;
  /**
   * How long to keep trying while the gateway is away or cannot store the grade yet. Defaults to six times
   * `timeoutMs`, but at most a minute.
   */
  retryForMs?: number;
}

/** The reply of `POST /folklore/end`. The gateway's routes are not in the daemon's OpenAPI file. */
interface Ended {
  queued?: number;
  warning?: string;
  stored?: boolean;
}

/**
 * Grades a run through any gateway of its fleet, and returns whether its outcome and correction were stored.
 *
 * If they were not, a warning is emitted, so that an outage does not stop the agent. The call may be repeated.
 * Only a malformed argument or a missing base URL throws a `TypeError`.
 *
 * @param run The name that the run's model calls had in the header `Folklore-Run`, or any other run's name or id.
 * @param outcome `true` stands for "success", and `false` for "failure".
 * @param details The options, or only the correction.
 */
export async function reportOutcome(
  run: string | number | bigint,
  outcome: "success" | "failure" | boolean | number,
  details?: ReportOptions | string | null,
): Promise<boolean> {
  const options = gradeOptions<ReportOptions>(details);
  const grade = outcomeName(outcome, options.passMark);
  if (typeof run === "number" || typeof run === "bigint") {
    run = String(run);
  }
  if (typeof run !== "string" || !RUN_NAME.test(run)) {
    throw new TypeError("a run's name has 1 to 200 printable ASCII characters, and no space at either end");
  }
  if (!["success", "failure"].includes(grade)) {
    throw new TypeError(`the outcome must be "success" or "failure", or a Boolean, not ${JSON.stringify(outcome)}`);
  }
  const root = rootUrl(options.gateway?.toString());
  const headers: Record<string, string> = {
    "Folklore-Run": run,
    "Folklore-Outcome": grade,
    ...tokenHeader(options.token),
  };
  if (options.environment) {
    if (!RUN_NAME.test(options.environment)) {
      throw new TypeError("an environment's name has up to 200 printable ASCII characters");
    }
    headers["Folklore-Environment"] = options.environment;
  }
  const correction = graderText(options.correction);
  const expected = expectedText(options.expected);
  const score = scoreOf(outcome, options.passMark);
  const timeoutMs = options.timeoutMs ?? 10_000;
  const retryForMs = options.retryForMs ?? Math.min(6 * timeoutMs, 60_000);
  let ended: Ended;
  try {
    ended = await withRetries(retryForMs, () => end(root, headers, { score, correction, expected }, timeoutMs));
  } catch (error) {
    if (!(error instanceof FolkloreError)) {
      throw error;
    }
    // The URL's path may hold a token.
    warn(`The outcome of run ${run} may not have been stored at ${new URL(root).host}: ${error.message}`);
    return false;
  }
  if (ended.warning) {
    warn(`Run ${run}: ${ended.warning}`);
    // A correction that is queued can have a warning too, if older ones are left out.
    return !(correction || expected) || Boolean(ended.queued || ended.stored);
  }
  return true;
}

/** A run counts once, however often its grade arrives. */
async function withRetries(retryForMs: number, attempt: () => Promise<Ended>): Promise<Ended> {
  const deadlineMs = performance.now() + retryForMs;
  for (let backoffMs = FIRST_BACKOFF_MS; ; backoffMs = Math.min(2 * backoffMs, MAX_BACKOFF_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (!isUnavailable(error) || performance.now() + backoffMs >= deadlineMs) {
        throw error;
      }
      await sleep(backoffMs);
    }
  }
}

async function end(root: string, headers: Record<string, string>, body: object, timeoutMs: number): Promise<Ended> {
  const signal = AbortSignal.timeout(timeoutMs);
  await requireGateway(root, signal);
  return postToGateway(root, "end", { headers, body, signal });
}
