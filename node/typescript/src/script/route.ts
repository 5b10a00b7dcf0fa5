// Sends a script's requests to a daemon or a gateway, each at most once.

import { FolkloreError } from "../errors.js";
import { postToGateway, requireGateway, rootUrl, tokenHeader } from "../gateway-http.js";
import type { Memory } from "../memory.js";
import type { RequestOf, ResponseOf } from "../types.js";

const TIMEOUT_MS = 10_000;
/** How long an aborted script waits for Folklore to take its last results. */
const ABORTED_TIMEOUT_MS = 1_000;
/** How long new scripts fail at once after a request has timed out. */
const COOLDOWN_MS = 30_000;

export type ScriptRequest = RequestOf<"/v1/script">;
export type ScriptResponse = ResponseOf<"/v1/script">;

export interface ScriptRouteOptions {
  /** The client whose daemon runs the scripts. Without it, a gateway does. */
  memory?: Memory;
  /** The agent's base URL, with the same default as in `reportOutcome`. */
  gateway?: string | URL;
  /** The gateway's token, if it is not in the base URL. */
  token?: string;
  /** The time for each answer of Folklore. Defaults to 10 seconds. */
  timeoutMs?: number;
}

type Post = (request: ScriptRequest, signal: AbortSignal) => Promise<ScriptResponse>;

/** The daemons and gateways that have timed out lately. An agent may make a new route for each of its runs. */
const coolingDown = new Set<Memory | string>();

export class ScriptRoute {
  readonly #server: Memory | string;
  readonly #post: Post;
  readonly #timeoutMs: number;

  constructor({ memory, gateway, token, timeoutMs = TIMEOUT_MS }: ScriptRouteOptions) {
    this.#timeoutMs = timeoutMs;
    if (memory) {
      if (gateway || token) {
        throw new TypeError("give either memory, or gateway and token");
      }
      this.#server = memory;
      this.#post = (request, signal) => memory.postScript(request, signal);
    } else {
      this.#server = rootUrl(gateway?.toString());
      this.#post = gatewayPost(this.#server, tokenHeader(token));
    }
  }

  async post(request: ScriptRequest, abortSignal: AbortSignal | undefined): Promise<ScriptResponse> {
    if (isStart(request) && coolingDown.has(this.#server)) {
      throw new FolkloreError("unavailable", "it did not answer a moment ago");
    }
    if (abortSignal?.aborted) {
      return this.#post(request, AbortSignal.timeout(Math.min(this.#timeoutMs, ABORTED_TIMEOUT_MS)));
    }
    const timeout = AbortSignal.timeout(this.#timeoutMs);
    try {
      return await this.#post(request, abortSignal ? AbortSignal.any([timeout, abortSignal]) : timeout);
    } catch (error) {
      // A refused connection costs the agent no time, so only a timeout opens the circuit breaker.
      if (timeout.aborted) {
        coolingDown.add(this.#server);
        setTimeout(() => coolingDown.delete(this.#server), COOLDOWN_MS).unref();
      }
      throw error;
    }
  }
}

function gatewayPost(root: string, headers: Record<string, string>): Post {
  return async (body, signal) => {
    if (isStart(body)) {
      await requireGateway(root, signal);
    }
    return (await postToGateway(root, "script", { headers, body, signal })) as ScriptResponse;
  };
}

function isStart(request: ScriptRequest): boolean {
  return request.script === undefined;
}
