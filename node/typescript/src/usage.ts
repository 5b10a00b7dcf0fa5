// A model call's usage, as the daemon's `step` takes it.

import { randomUUID } from "node:crypto";

import type { RequestOf } from "./types.js";

/** A response, its usage, and the details in that. */
const MAX_DEPTH = 3;

export interface UsageOptions {
  /** How long the call took. It is taken to have ended just now. */
  durationMs?: number;
}

export type UsageFields = Pick<RequestOf<"/v1/step">, "usage" | "call">;

export function usageFields(usage: unknown, { durationMs }: UsageOptions): UsageFields {
  const call: NonNullable<UsageFields["call"]> = { id: randomUUID() };
  if (durationMs !== undefined && Number.isFinite(durationMs)) {
    call.duration_ms = Math.max(Math.round(durationMs), 0);
    call.began = new Date(Date.now() - call.duration_ms).toISOString();
  }
  return { usage: counts(usage), call };
}

/** The numbers in an object. No text is sent. */
export function counts(value: unknown, depth = MAX_DEPTH): Record<string, unknown> {
  const found: Record<string, unknown> = {};
  if (typeof value !== "object" || value === null || Array.isArray(value) || depth === 0) {
    return found;
  }
  for (const [name, field] of Object.entries(value)) {
    const inner = counts(field, depth - 1);
    if (typeof field === "number") {
      found[name] = field;
    } else if (Object.keys(inner).length > 0) {
      found[name] = inner;
    }
  }
  return found;
}
