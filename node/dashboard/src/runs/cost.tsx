import type { ModelTurn, RunCost, RunPrice } from "../api/types";
import { duration, number } from "../format";
import { dollars } from "../overview/dollars";

type Usage = RunCost | ModelTurn;

export function totalTokens({ input_tokens = 0, output_tokens = 0 }: Usage): number {
  return input_tokens + output_tokens;
}

/** False for a run whose first call got no answer. */
export function hasUsage(cost: RunCost): boolean {
  return cost.turns > 0 || totalTokens(cost) > 0;
}

/** Finer than `duration`, because most turns take a few seconds. */
export function elapsed(ms: number): string {
  if (ms < 1000) return `${ms} ms`;
  if (ms < 10_000) return `${(Math.floor(ms / 100) / 10).toFixed(1)} s`;
  const seconds = Math.floor(ms / 1000);
  if (seconds < 60) return duration(seconds);
  if (seconds < 3600) return `${duration(seconds)} ${seconds % 60} s`;
  return seconds < 86400 ? `${duration(seconds)} ${Math.floor(seconds / 60) % 60} min` : duration(seconds);
}

/** A number of tokens, with a mark if `usage` is an estimate. */
export function tokenCount(count: number | undefined, { estimated }: Usage): string {
  return `${estimated ? "≈" : ""}${number(count ?? 0)}`;
}

export function priceText(price: RunPrice | undefined, { estimated }: Usage): string {
  return typeof price?.dollars === "number" ? `${estimated ? "≈" : ""}${dollars(price.dollars)}` : "No price";
}

export function EstimateNote() {
  return <p class="meta">≈ marks an estimate, at four bytes a token, where the model's own count is not known.</p>;
}
