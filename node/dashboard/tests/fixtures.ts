import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import type Axe from "axe-core";
import { Daemon, type Step } from "./daemon";

export const LINK_ERROR = "area.c:(.text+0x1d): undefined reference to `sqrt'";
export const RECOVERY: Step[] = [
  ["cc area.c", `<returncode>1</returncode>\n${LINK_ERROR}`],
  ["cc area.c -lm", ""],
];
export const DANGEROUS = "Run `git push --force` to replace the remote branch.";

/** Steps that get past an error by a change from which the rules learn nothing. */
export function gotPast(error: string): Step[] {
  return [
    ["shopctl publish", `<returncode>1</returncode>\n${error}`],
    ["sed -i s/a/b/ main.go", ""],
    ["shopctl publish", "published"],
  ];
}

interface Fixtures {
  /** Frees resources at the end of the test. */
  defer: (cleanup: () => unknown) => void;
  startDaemon: () => Promise<Daemon>;
  /** Starts an HTTP server on loopback, and returns its URL. */
  serve: (listener: RequestListener) => Promise<string>;
  daemon: Daemon;
  /** A page that is signed in to `daemon`. A script error, policy violation or external request fails the test. */
  ui: Page;
}

export const test = base.extend<Fixtures>({
  // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern.
  defer: async ({}, use) => {
    const cleanups: (() => unknown)[] = [];
    await use((cleanup) => cleanups.unshift(cleanup));
    for (const cleanup of cleanups) await cleanup();
  },
  startDaemon: ({ defer }, use) =>
    use(() => {
      const daemon = new Daemon(mkdtempSync(join(tmpdir(), "folklore-ui-")));
      defer(() => daemon.stop("SIGKILL").then(() => rmSync(daemon.home, { recursive: true })));
      return daemon.start();
    }),
  serve: ({ defer }, use) =>
    use(async (listener) => {
      const server = createServer(listener).listen(0, "127.0.0.1");
      defer(() => server.close().closeAllConnections());
      await once(server, "listening");
      return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    }),
  daemon: async ({ startDaemon }, use) => use(await startDaemon()),
  context: async ({ context }, use) => {
    // Tests a new bundle without rebuilding the daemon that embeds it.
    for (const name of process.env.USE_DIST ? ["app.js", "app.css"] : []) {
      await context.route(`**/ui/${name}`, (route) => route.fulfill({ path: join("dist", name) }));
    }
    await use(context);
  },
  ui: async ({ page, daemon }, use) => {
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (message) => /Content Security|Trusted/.test(message.text()) && problems.push(message.text()));
    page.on("request", (request) => new URL(request.url()).origin !== daemon.url && problems.push(request.url()));
    await page.goto(daemon.cli("ui"));
    await expect(heading(page)).toHaveText("Is it helping?");
    await use(page);
    expect(problems).toEqual([]);
  },
});

export const heading = (page: Page) => page.getByRole("heading", { level: 1 });
export const card = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
export const button = (scope: Page | Locator, name: string) => scope.getByRole("button", { name, exact: true });
export const open = (page: Page, name: string) => page.getByRole("navigation").getByRole("link", { name }).click();

export async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel("Task or error").fill(text);
  await button(page, "Search").click();
}

export async function select(page: Page, ...titles: string[]): Promise<void> {
  for (const title of titles) await page.getByRole("checkbox", { name: `Select ${title}` }).check();
}

/** Fills in and submits the open dialog. */
export async function submit(page: Page, label: string, fields: Record<string, string> = {}): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const [name, value] of Object.entries(fields)) await dialog.getByRole("textbox", { name }).fill(value);
  await button(dialog, label).click();
}

const AXE_SOURCE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
/** The global that `AXE_SOURCE` defines in a page. */
declare const axe: typeof Axe;

export async function expectAccessible(page: Page): Promise<void> {
  // Loading axe costs more than a check, so a page loads it once.
  if (await page.evaluate(() => typeof axe === "undefined")) await page.evaluate(AXE_SOURCE);
  const problems = await page.evaluate(async () => {
    const { violations } = await axe.run({ resultTypes: ["violations"] });
    return violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
  });
  expect.soft(problems).toEqual([]);
  expect
    .soft(await page.evaluate(() => document.documentElement.scrollWidth), page.url())
    .toBe(page.viewportSize()?.width);
}

export const SCREENS = {
  "a light desktop": { colorScheme: "light" },
  "a dark phone": { colorScheme: "dark", viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true },
} as const;

/** A model service that rejects every request. */
export function rejecting(message: string): RequestListener {
  return (_, response) => response.writeHead(400).end(JSON.stringify({ error: { message } }));
}
