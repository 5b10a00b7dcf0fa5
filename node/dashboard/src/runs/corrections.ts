/** A grade's corrections as one text, without the one that the daemon makes of its right answer. */
export function correctionText({ corrections, expected }: { corrections: string[]; expected?: string | null }): string {
  return corrections.filter((text) => text !== `The expected answer is: ${expected}`).join("\n\n");
}
