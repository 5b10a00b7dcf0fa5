/** The HTTP API's error codes. After `unavailable`, the request may have taken effect. */
export type ErrorCode = "bad-request" | "refused" | "not-found" | "conflict" | "failed" | "unavailable";

/** The daemon refused a request, failed, or did not answer. */
export class FolkloreError extends Error {
  override readonly name = "FolkloreError";
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

export function isUnavailable(error: unknown): boolean {
  return error instanceof FolkloreError && error.code === "unavailable";
}

export function messageOf(error: unknown): string {
  return Error.isError(error) ? error.message : String(error);
}

/** Node.js prints the warning, and passes it to the listeners of `process.on("warning")`. */
export function warn(message: string): void {
  process.emitWarning(message, "FolkloreWarning");
}
