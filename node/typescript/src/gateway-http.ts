// Finds a gateway by an agent's base URL, and calls the gateway's own routes.

import { FolkloreError, isUnavailable } from "./errors.js";
import { checkedToken, checkUrl, type JsonRequest, requestJson } from "./http.js";

const BASE_URL_VARIABLES = [
  "FOLKLORE_GATEWAY",
  "OPENAI_BASE_URL",
  "ANTHROPIC_BASE_URL",
  "GOOGLE_GEMINI_BASE_URL",
  "AZURE_OPENAI_ENDPOINT",
];

export function rootUrl(gateway: string | undefined): string {
  const baseUrl = gateway || BASE_URL_VARIABLES.map((name) => process.env[name]).find(Boolean);
  if (!baseUrl) {
    throw new TypeError("no gateway: pass the agent's base URL as `gateway`, or set OPENAI_BASE_URL");
  }
  checkUrl(baseUrl, "http://127.0.0.1:7878/v1");
  return baseUrl.replace(/(\/v1(beta)?)?\/*$/, "");
}

export function tokenHeader(token: string | null | undefined): Record<string, string> {
  return token ? { "Folklore-Token": checkedToken(token) } : {};
}

export function postToGateway(root: string, route: "end" | "script", request: JsonRequest): Promise<object> {
  return requestJson(`${root}/folklore/${route}`, request);
}

/** The base URL may be a model provider's own, which must not get what is meant for Folklore. */
export async function requireGateway(root: string, signal: AbortSignal): Promise<void> {
  if (!(await isGateway(root, signal))) {
    throw new FolkloreError("not-found", "that is no Folklore gateway: use the base URL of `folklore gateway`");
  }
}

async function isGateway(root: string, signal: AbortSignal): Promise<boolean> {
  try {
    const health = await requestJson(`${root}/folklore/health`, { signal });
    return "ok" in health && health.ok === true;
  } catch (error) {
    if (isUnavailable(error)) {
      throw error;
    }
    return false;
  }
}
