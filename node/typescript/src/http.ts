// One JSON request, to the daemon or to the gateway.

import { type ErrorCode, FolkloreError, messageOf } from "./errors.js";

const CODES: Partial<Record<number, ErrorCode>> = {
  400: "bad-request",
  401: "refused",
  403: "refused",
  404: "not-found",
  405: "bad-request",
  408: "unavailable",
  409: "conflict",
  413: "bad-request",
  429: "unavailable",
  502: "unavailable",
  503: "unavailable",
  504: "unavailable",
};

export interface JsonRequest {
  headers?: Record<string, string>;
  /** Without a body, the request is a GET. */
  body?: object;
  signal: AbortSignal;
}

/** Throws a `TypeError` unless the URL can be requested. The message leaves it out, because it may hold a token. */
export function checkUrl(url: string, example: string): void {
  const parsed = URL.parse(url);
  if (!parsed || !["http:", "https:"].includes(parsed.protocol) || parsed.username || parsed.password) {
    throw new TypeError(`the URL must look like ${example}`);
  }
}

/** Returns the token without surrounding space. `fetch` would quote a malformed one in its error. */
export function checkedToken(token: string): string {
  if (!/^\s*[!-~]+\s*$/.test(token)) {
    throw new TypeError("a token from `folklore token create` is needed: it has printable ASCII characters only");
  }
  return token.trim();
}

export async function requestJson(url: string, { headers, body, signal }: JsonRequest): Promise<object> {
  const { host } = new URL(url);
  let response: Response;
  let text: string;
  try {
    response = await fetch(url, {
      method: body ? "POST" : "GET",
      headers: { "Content-Type": "application/json", ...headers },
      body: body && JSON.stringify(body, withoutLoneSurrogates),
      redirect: "manual",
      signal,
    });
    text = await response.text();
  } catch (error) {
    const reason = messageOf(Error.isError(error) && error.cause ? error.cause : error);
    throw new FolkloreError("unavailable", `no answer from ${host}: ${reason}`, { cause: error });
  }
  const reply = parseObject(text);
  if (response.ok && reply) {
    return reply;
  }
  const message = reply?.error?.message ?? `unexpected response from ${host} (HTTP ${response.status})`;
  throw new FolkloreError(CODES[response.status] ?? "failed", message);
}

/** A string that was cut within a character is no valid Unicode, and the daemon would refuse the whole request. */
function withoutLoneSurrogates(_key: string, value: unknown): unknown {
  return typeof value === "string" ? value.toWellFormed() : value;
}

function parseObject(text: string): { error?: { message?: string } } | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}
