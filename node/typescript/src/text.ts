// Writes steps in the form that the daemon's extraction rules read.

/** Three fields fit the daemon's 256 KiB per step, with room for redaction placeholders. */
const MAX_FIELD_BYTES = 64 * 1024;
export const MAX_TASK_BYTES = 32 * 1024;
export const MAX_PROMPT_BYTES = 256 * 1024;

const OMITTED = "\n[truncated]\n";
const WORD_BOUNDARY = /[^!-~]|[",<>]/;
const SHELL_TOOL = /bash|shell|terminal|(run|exec|execute)_?command/i;
const FAILURE = /^\s*(<returncode>(?!0<)|\w*(error|exception):|traceback \(|exit code:? -?[1-9])/i;

/** Keeps the start and the end of a text, in at most `limitBytes`. */
export function clip(text: string, limitBytes = MAX_FIELD_BYTES): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= limitBytes) {
    return text;
  }
  const half = Math.floor((limitBytes - OMITTED.length) / 2);
  // A character that is cut in two decodes to U+FFFD.
  const start = [...bytes.toString("utf8", 0, half).replace(/\uFFFD$/, "")];
  const end = [...bytes.toString("utf8", bytes.length - half).replace(/^\uFFFD+/, "")];
  // Cut between words, because redaction would not recognise half a secret.
  const lastBoundary = start.findLastIndex((character) => WORD_BOUNDARY.test(character));
  const firstBoundary = end.findIndex((character) => WORD_BOUNDARY.test(character));
  const keptStart = start.slice(0, lastBoundary + 1);
  const keptEnd = firstBoundary < 0 ? [] : end.slice(firstBoundary);
  return keptStart.join("") + OMITTED + keptEnd.join("");
}

/** The action of a step that calls a tool: the bare command for a shell, otherwise `name {json}`. */
export function toolAction(name: string, input: unknown): string {
  const { command, cmd } = (input ?? {}) as { command?: unknown; cmd?: unknown };
  const shellCommand = command ?? cmd;
  if (typeof shellCommand === "string" && SHELL_TOOL.test(name)) {
    return shellCommand;
  }
  return `${name} ${JSON.stringify(input ?? {})}`;
}

export function withReturncode(output: string, returncode: number): string {
  if (returncode === 0 || output.startsWith("<returncode>")) {
    return output;
  }
  return `<returncode>${returncode}</returncode>\n${output}`;
}

/** Whether the output starts with an error or a non-zero exit code. */
export function reportsFailure(output: string): boolean {
  return FAILURE.test(output);
}

export function asText(output: unknown): string {
  return typeof output === "string" ? output : (JSON.stringify(output) ?? "");
}
