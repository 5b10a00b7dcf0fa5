import type { ModelTurn, RunCost } from "../api/types";
import { duration, number } from "../format";

type Usage = RunCost | ModelTurn;

export function totalTokens({ input_tokens = 0, output_tokens = 0 }: Usage): number {
  return input_tokens + output_tokens;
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

export function EstimateNote() {
  return <p class="meta">≈ marks an estimate, at four bytes a token, where the model's own count is not known.</p>;
}
