// A model call's usage, as the daemon's `step` takes it.

import { randomUUID } from "node:crypto";

import type { RequestOf } from "./types.js";

/** A response, its usage, an iteration in that, and its details. */
const MAX_DEPTH = 4;
/** The only lists and texts that are sent. The texts say whose the counts are, of which kind, and in which tier. */
const LISTS = ["iterations", "cacheDetails"];
const TIER_LABELS = ["speed", "service_tier", "serviceTier", "traffic_type", "trafficType"];
const LABELS = ["model", "model_name", "modelVersion", "model_version", "type", "ttl", ...TIER_LABELS];

export interface UsageOptions {
  /** The name by which the call is priced. */
  model?: string | undefined;
  /** The response's `service_tier`, such as `flex`, unless the usage has it. */
  tier?: string | null | undefined;
  /** How long the call took. It is taken to have ended just now. */
  durationMs?: number;
}

export type UsageFields = Pick<RequestOf<"/v1/step">, "usage" | "call">;

export function usageFields(usage: unknown, { model, tier, durationMs }: UsageOptions): UsageFields {
  const call: NonNullable<UsageFields["call"]> = { id: randomUUID() };
  if (durationMs !== undefined && Number.isFinite(durationMs)) {
    call.duration_ms = Math.max(Math.round(durationMs), 0);
    call.began = new Date(Date.now() - call.duration_ms).toISOString();
  }
  return { usage: { model, service_tier: tier ?? undefined, ...counts(usage) }, call };
}

/** The numbers in an object, with their labels. */
export function counts(value: unknown, depth = MAX_DEPTH): Record<string, unknown> {
  const found: Record<string, unknown> = {};
  if (typeof value !== "object" || value === null || Array.isArray(value) || depth === 0) {
    return found;
  }
  for (const [name, field] of Object.entries(value)) {
    const inner = counts(field, depth - 1);
    if (typeof field === "number") {
      found[name] = field;
    } else if (LISTS.includes(name) && Array.isArray(field)) {
      found[name] = field.map((item) => counts(item, depth - 1));
    } else if (Object.keys(inner).length > 0) {
      found[name] = inner;
    }
  }
  const labels = Object.entries(value).filter(([name, field]) => LABELS.includes(name) && typeof field === "string");
  return Object.keys(found).length > 0 ? { ...found, ...Object.fromEntries(labels) } : found;
}
