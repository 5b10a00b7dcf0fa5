// Times each view, from a page load until its data is painted. See CONTRIBUTING.md.

import { expect, type Page } from "@playwright/test";
import type { Routes } from "../src/api/types";
import type { Daemon } from "./daemon";
import { heading, RECOVERY, test } from "./fixtures";

const LOADS = 5;
const RUNS = 50;

async function load(page: Page, url: string): Promise<number> {
  await page.goto("about:blank");
  await page.goto(url, { waitUntil: "commit" });
  await page.waitForFunction(() => "paintedAt" in window, null, { timeout: 0 });
  await expect(page.getByRole("alert")).toHaveCount(0);
  await expect(heading(page)).not.toContainText("Sign in");
  return Math.round(await page.evaluate<number>("paintedAt"));
}

/** Runs in the page. */
function recordPaint(): void {
  const observer = new MutationObserver(() => {
    if (!document.querySelector("main section") || document.querySelector("[aria-busy=true]")) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => Object.assign(window, { paintedAt: performance.now() })));
  });
  observer.observe(document, { subtree: true, childList: true, attributes: true });
}

async function measure(page: Page, daemon: Daemon): Promise<void> {
  const { lessons, total } = await daemon.post<Routes["lessons"][1]>("lessons", {});
  const { runs } = await daemon.post<Routes["runs/recent"][1]>("runs/recent", {});
  await daemon.stop();
  await daemon.start();
  const rows: Record<string, object> = { "login and overview": { first: await load(page, daemon.cli("ui")) } };
  const views = {
    review: "review",
    overview: "",
    lessons: "lessons",
    search: `lessons?q=${encodeURIComponent(lessons[0]?.title ?? "")}`,
    lesson: `lessons/${lessons[0]?.id}`,
    project: "projects",
    briefing: "briefings",
    agents: "runs",
    run: `runs/${runs[0]?.id}`,
    network: "network",
  };
  for (const [name, path] of Object.entries(views)) {
    const times: number[] = [];
    while (times.length < LOADS) times.push(await load(page, `${daemon.url}/ui/#/${path}`));
    rows[name] = { first: times[0], median: times.toSorted((a, b) => a - b)[LOADS >> 1], slowest: Math.max(...times) };
  }
  await page.goto("about:blank");
  await daemon.stop();
  await daemon.start();
  const began = Date.now();
  await daemon.post("review", {});
  rows["whole check for dangerous advice"] = { first: Date.now() - began };
  console.log(`Milliseconds with ${total} lessons, after a restart:`);
  console.table(rows);
}

test("load times before and after importing $LESSONS", async ({ page, daemon }) => {
  const file = process.env.LESSONS;
  if (!file) throw new Error("set LESSONS to a file for `folklore import`");
  await page.addInitScript(recordPaint);
  for (let n = 0; n < RUNS; n++) {
    const error = `ModuleNotFoundError: No module named 'lib${String.fromCharCode(97 + (n % 26))}'`;
    await daemon.converse(`Build part ${n}`, [...RECOVERY, ["python check.py", error]]);
    await daemon.post("end", { run: await daemon.record(`Link part ${n}`, RECOVERY), outcome: "unknown" });
  }
  await measure(page, daemon);
  daemon.cli("import", file);
  await measure(page, daemon);
});
