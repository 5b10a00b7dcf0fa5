// Converts the values that graders return to the outcomes and texts of the API.

import { inspect } from "node:util";

import type { Outcome } from "./types.js";

/** Converts a Boolean, a score or a missing value to an outcome's name. A name is not validated. */
export function outcomeName(outcome: unknown, passMark?: number | null): Outcome {
  if (typeof outcome === "number" && typeof passMark === "number") {
    if (Number.isNaN(outcome) || Number.isNaN(passMark)) {
      return "unknown";
    }
    return outcome >= passMark ? "success" : "failure";
  }
  if (outcome === true || outcome === 1) {
    return "success";
  }
  if (outcome === false || outcome === 0) {
    return "failure";
  }
  if (typeof outcome === "number") {
    throw new TypeError(`the outcome ${outcome} is a score: pass the lowest one that is a success as passMark`);
  }
  return (typeof outcome === "string" ? outcome.toLowerCase() : (outcome ?? "unknown")) as Outcome;
}

/** The outcome, if it is a score. JSON has only finite numbers. */
export function scoreOf(outcome: unknown, passMark?: number | null): number | undefined {
  const hasPassMark = typeof passMark === "number" && !Number.isNaN(passMark);
  return hasPassMark && typeof outcome === "number" && Number.isFinite(outcome) ? outcome : undefined;
}

/** Converts a correction or a reason to text, unless the value stands for none. */
export function graderText(value: unknown): string | undefined {
  // `failed && "…"` gives false.
  if (value === undefined || value === null || value === false || Number.isNaN(value)) {
    return undefined;
  }
  if (typeof value === "string" || typeof value === "bigint" || Error.isError(value) || Buffer.isBuffer(value)) {
    return String(value).trim() || undefined;
  }
  // Unlike JSON, this also shows maps, sets, big integers and cycles.
  const text = inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: Infinity });
  return ["[]", "{}"].includes(text) ? undefined : text;
}

/** Converts a right answer to text. Unlike a correction, it may be `false`, and an object becomes JSON. */
export function expectedText(value: unknown): string | undefined {
  const isJson = typeof value === "boolean" || (typeof value === "object" && value !== null && !Buffer.isBuffer(value));
  return isJson ? JSON.stringify(value) : graderText(value);
}

/** Lets a correction stand in place of the options, where it would otherwise be ignored. */
export function gradeOptions<T extends { correction?: unknown }>(options: T | string | null | undefined): Partial<T> {
  return typeof options === "string" ? ({ correction: options } as Partial<T>) : (options ?? {});
}
