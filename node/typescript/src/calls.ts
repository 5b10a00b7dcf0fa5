// The calls that `Memory` and `Run` share.

import { warn } from "./errors.js";
import type { Transport } from "./transport.js";
import type { Context, RequestOf, RunResult } from "./types.js";

/** Gets lessons for a prompt. Warns if a bank did not answer. */
export async function selectLessons(transport: Transport, request: RequestOf<"/v1/context">): Promise<Context> {
  const context = await transport.call("/v1/context", request);
  if (context.note) {
    warn(`Folklore got ${context.note}`);
  }
  return context;
}

/** Sends a run's end. Warns of a correction that no model will read, a missing example, or a partial run. */
export async function endRun(transport: Transport, request: RequestOf<"/v1/end">): Promise<RunResult> {
  const result = await transport.call("/v1/end", request);
  for (const { reason } of result.no_lesson) {
    const isUnread = request.correction && (!result.queued || reason.includes("correction"));
    if (isUnread || reason.includes("right answer") || reason.startsWith("the grade is stored")) {
      warn(`Run ${result.name}: ${reason}`);
    }
  }
  return result;
}
