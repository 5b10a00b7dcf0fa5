import type { Draft } from "../api/types";

/** Marks a lesson whose `applies_when` has trigger phrases, each as one line in double quotes. */
export const TRIGGERS_TAG = "triggers";

const QUOTED = /^"(.+)"$/;

/** Separates a lesson's trigger phrases from the rest of its `applies_when`. */
export function splitTriggers({ applies_when = "", tags = [] }: Partial<Draft>): {
  phrases: string[];
  condition: string;
} {
  if (!tags.includes(TRIGGERS_TAG)) return { phrases: [], condition: applies_when };
  const lines = applies_when.split("\n");
  return {
    phrases: lines.flatMap((line) => QUOTED.exec(line)?.[1] ?? []),
    condition: lines.filter((line) => !QUOTED.test(line)).join("\n"),
  };
}
