import type { Routes } from "../api/types";
import { sentence } from "../format";

/** The daemon puts this between a grade's correction and its right answer, which the model reads as one text. */
const EXPECTED_ANSWER = "The expected answer is: ";

interface Corrected {
  corrections: string[];
  expected?: string | null;
}

/** A grade's corrections as one text, without the one that the daemon makes of its right answer. */
export function correctionText({ corrections, expected }: Corrected): string {
  return corrections.filter((text) => text !== `${EXPECTED_ANSWER}${expected}`).join("\n\n");
}

/** What the graders have typed: all of their words, and the latest right answer. */
export function asTyped({ corrections, expected }: Corrected): { correction: string; expected: string } {
  const words = [];
  let answer;
  for (const text of corrections) {
    // Without a right answer, the sentence is the grader's own.
    const at = expected ? `\n${text}`.indexOf(`\n${EXPECTED_ANSWER}`) : -1;
    words.push(at < 0 ? text : text.slice(0, at).trim());
    if (at >= 0) answer = text.slice(at + EXPECTED_ANSWER.length);
  }
  return { correction: words.filter(Boolean).join("\n\n"), expected: answer ?? expected ?? "" };
}

/** The daemon's warnings about a grade's text. Its other reasons say why the extractor drew no lesson from the steps. */
export function correctionWarnings(reply: Routes["end"][1]): string {
  const warnings = reply.no_lesson.filter(({ reason }) => /correction|right answer/.test(reason));
  return warnings.map(({ reason }) => sentence(reason)).join(" ");
}
