// Reads which tools a request of the SDK lets its model choose.

import type { CallOptions } from "./types.js";

type ProviderOptions = CallOptions["providerOptions"];
type Choice = string | { type: string; toolName?: string } | undefined;

/** The names that the request allows, or `undefined` for all of its tools. */
export function allowedNames(choice: Choice, providerOptions: ProviderOptions = {}): string[] | undefined {
  // OpenAI's list takes the place of the choice. Azure has it under its own key.
  const lists = Object.values(providerOptions).flatMap((options) => {
    const { toolNames } = (options.allowedTools ?? {}) as { toolNames?: string[] };
    return toolNames ? [toolNames] : [];
  });
  if (lists.length > 0) {
    return lists.reduce((allowed, list) => allowed.filter((name) => list.includes(name)));
  }
  const { type, toolName = "" } = typeof choice === "object" ? choice : { type: choice };
  if (type === "tool") {
    return [toolName];
  }
  return type === "none" ? [] : undefined;
}

/** A step's options add to those of the call, as in the SDK. */
export function mergedOptions(base: ProviderOptions, step: ProviderOptions): ProviderOptions {
  return merged(base, step) as ProviderOptions;
}

function merged(base: unknown, override: unknown): unknown {
  if (!isRecord(base) || !isRecord(override)) {
    return override === undefined ? base : override;
  }
  const keys = new Set([...Object.keys(base), ...Object.keys(override)]);
  return Object.fromEntries(keys.values().map((key) => [key, merged(base[key], override[key])]));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
