// Calls to the daemon, with one deadline for a call and its retries.

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import type { Endpoint } from "./daemon.js";
import { isUnavailable } from "./errors.js";
import { requestJson } from "./http.js";
import type { RequestOf, ResponseOf, Route } from "./types.js";

export const FIRST_BACKOFF_MS = 100;

export class Transport {
  readonly #findEndpoint: () => Promise<Endpoint>;
  readonly #timeoutMs: number;
  readonly #retries: number;
  /** Every request names it, so that no call reaches the runs or lessons of another. */
  readonly #environment: string | undefined;

  constructor(findEndpoint: () => Promise<Endpoint>, timeoutMs: number, retries: number, environment?: string) {
    this.#findEndpoint = findEndpoint;
    this.#timeoutMs = timeoutMs;
    this.#retries = retries;
    this.#environment = environment;
  }

  /** The daemon recognises a repeated request, so a retry stores nothing twice. */
  async call<R extends Route>(route: R, body: RequestOf<R>): Promise<ResponseOf<R>> {
    const key = randomUUID();
    const deadlineMs = performance.now() + this.#timeoutMs;
    const signal = AbortSignal.timeout(this.#timeoutMs);
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.callOnce(route, body, signal, { "Idempotency-Key": key });
      } catch (error) {
        const backoffMs = FIRST_BACKOFF_MS * 2 ** attempt;
        if (!isUnavailable(error) || attempt >= this.#retries || performance.now() + backoffMs >= deadlineMs) {
          throw error;
        }
        await sleep(backoffMs);
      }
    }
  }

  /** One attempt, which only `signal` limits. */
  async callOnce<R extends Route>(
    route: R,
    body: RequestOf<R>,
    signal: AbortSignal,
    extraHeaders: Record<string, string> = {},
  ): Promise<ResponseOf<R>> {
    const { url, token } = await this.#findEndpoint();
    const headers: Record<string, string> = { Authorization: `Bearer ${token}`, ...extraHeaders };
    if (this.#environment) {
      // A header's value is a string of bytes.
      headers["Folklore-Environment"] = Buffer.from(this.#environment).toString("latin1");
    }
    return (await requestJson(url + route, { headers, body, signal })) as ResponseOf<R>;
  }
}
