import { useLayoutEffect, useState } from "preact/hooks";
import { useStore } from "../store";
import { ApiError, call, describe, revision } from "./client";
import type { Routes } from "./types";

const POLL_MS = 2000;
/** The pause is at least this multiple of the response time, so a dashboard cannot keep a slow daemon busy. */
const BACKOFF = 4;
const MAX_POLL_MS = 10_000;
/** The routes that continue the work behind a partial answer when they are asked again. */
const RESUMABLE: (keyof Routes)[] = ["review", "runs/recent"];

export interface Query<T> {
  data?: T;
  error?: string;
  /** Whether `data` is missing, or still answers the previous request. */
  loading: boolean;
}

/** Polls a route while the page is visible. The last data stays if the daemon stops answering. */
export function useQuery<R extends keyof Routes>(
  route: R,
  request: Routes[R][0],
  { enabled = true, live = true, timeoutMs = 120_000, environment = "" } = {},
): Query<Routes[R][1]> {
  const key = JSON.stringify([route, request, environment]);
  const changes = useStore(revision);
  const [state, setState] = useState<{ key?: string; data?: Routes[R][1]; error?: string }>({});

  useLayoutEffect(() => {
    const stop = new AbortController();
    const load = async () => {
      try {
        const data = await call(route, request, {
          environment,
          signal: AbortSignal.any([stop.signal, AbortSignal.timeout(timeoutMs)]),
        });
        if (!stop.signal.aborted) setState({ key, data });
        if (RESUMABLE.includes(route) && "partial" in data && data.partial) await load();
      } catch (error) {
        if (stop.signal.aborted) return;
        const keepsData = !(error instanceof ApiError);
        setState((old) => ({ key, error: describe(error), data: keepsData && old.key === key ? old.data : undefined }));
      }
    };
    if (enabled) void (live ? poll(load, stop.signal) : load());
    return () => stop.abort();
  }, [key, changes, enabled, live, timeoutMs]);

  return { data: state.data, error: state.error, loading: state.key !== key };
}

async function poll(load: () => Promise<void>, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const began = performance.now();
    await load();
    const pause = Math.min(Math.max(POLL_MS, BACKOFF * (performance.now() - began)), MAX_POLL_MS);
    await new Promise((resolve) => setTimeout(resolve, pause));
    if (document.hidden) {
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true, signal }));
    }
  }
}
