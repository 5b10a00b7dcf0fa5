import { Store } from "../store";
import { endSession, session } from "./session";
import type { Routes } from "./types";

/** The daemon's refusal or failure, in contrast to a request that got no answer. */
export class ApiError extends Error {}

/** Queries reload when this changes. */
export const revision = new Store(0);

export function reloadQueries(): void {
  revision.set(revision.get() + 1);
}

interface Options {
  signal?: AbortSignal;
  token?: string;
  /** Empty for production. */
  environment?: string;
}

export async function call<R extends keyof Routes>(
  route: R,
  request: Routes[R][0],
  { signal, token = session.get()?.token ?? "", environment }: Options = {},
): Promise<Routes[R][1]> {
  // Relative, because a proxy may add a path prefix.
  const response = await fetch(`../v1/${route}`, {
    method: request ? "POST" : "GET",
    headers: {
      authorization: `Bearer ${token}`,
      "content-type": "application/json",
      ...(environment && { "folklore-environment": environment }),
    },
    body: request && JSON.stringify(request),
    signal,
  });
  if (response.status === 401 && token === session.get()?.token) {
    endSession("Your session has ended. It expired, its token was revoked, or the daemon restarted.");
  }
  const body: unknown = await response.json();
  if (!response.ok) throw new ApiError((body as { error: { message: string } }).error.message);
  return body as Routes[R][1];
}

export function describe(error: unknown): string {
  return error instanceof ApiError ? error.message : "the daemon did not answer";
}
