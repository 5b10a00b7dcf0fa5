import { request } from "node:http";
import { expect } from "@playwright/test";
import { button, card, heading, open, RECOVERY, search, test } from "./fixtures";

test("a link works once, and its session lasts until signing out", async ({ page, daemon }) => {
  const link = daemon.cli("ui");
  await page.goto(`${daemon.url}/ui`);
  await expect(heading(page)).toHaveText("Sign in to Folklore");
  await page.goto(link);
  await expect(heading(page)).toHaveText("Is it helping?");
  expect(page.url()).not.toContain("login");
  await page.reload();
  const logout = page.waitForResponse("**/ui/logout");
  await button(page, "Sign out").click();
  expect((await logout).status()).toBe(200);
  await page.goto(link);
  await expect(page.getByRole("alert")).toContainText("already used");
});

test("an expired session and an expired link say how to sign in again", async ({ page, daemon }) => {
  await page.goto(`${daemon.url}/ui/`);
  const unused = daemon.cli("ui", "--expires", "1s");
  await page.goto(daemon.cli("ui", "--expires", "5s"));
  await expect(page.getByRole("alert")).toContainText("Your session has ended");
  await page.goto(unused);
  await expect(page.getByRole("alert")).toContainText("This link has expired");
  await expect(page.getByRole("main")).toContainText("folklore ui");
});

test("the page outlasts a lost connection and a stopped daemon", async ({ ui, daemon, context }) => {
  await daemon.teach("Pin the compiler", "Use the version in the toolchain file.");
  await open(ui, "Lessons");
  await ui.getByRole("link", { name: "Pin the compiler" }).click();
  await expect(card(ui, "Advice")).toBeVisible();
  await context.setOffline(true);
  await expect(ui.getByRole("alert")).toContainText("not answering");
  await context.setOffline(false);
  await expect(ui.getByRole("alert")).toBeHidden();
  await daemon.stop();
  await button(ui, "It helped").click();
  await expect(ui.getByRole("status")).toContainText("did not answer");
  await expect(ui.getByRole("alert")).toContainText("folklore up");
  await expect(card(ui, "Advice")).toContainText("toolchain file");
  await daemon.start();
  await expect(heading(ui)).toHaveText("Sign in to Folklore");
});

test("a tab whose daemon has left its address stops trying, and says how to go on", async ({ ui, daemon }) => {
  await ui.clock.install();
  await daemon.stop();
  await expect(ui.getByRole("alert")).toContainText("may change the daemon's port");
  await expect(async () => {
    await ui.clock.fastForward("01:00");
    await expect(heading(ui)).toHaveText("No daemon answers here", { timeout: 1000 });
  }).toPass();
  await expect(ui.getByRole("main")).toContainText("run folklore ui for a new link");
  await daemon.start();
  await button(ui, "Try again").click();
  await expect(heading(ui)).toHaveText("Sign in to Folklore");
});

test("a session has the rights of the token that asked for it", async ({ page, daemon }) => {
  daemon.cli("bank", "create", "team");
  await daemon.teach("Rotate the payroll keys", "Do it every quarter.");
  await daemon.converse("Build the calculator", RECOVERY, { bank: "team" });
  await page.goto(daemon.linkForToken("viewer", "--scope", "read", "--bank", "team"));
  await open(page, "Lessons");
  await expect(card(page, "Lessons").getByRole("link")).toHaveCount(1);
  await search(page, "undefined reference to `sqrt'");
  await card(page, "Matches").getByRole("link").click();
  await expect(card(page, "Advice")).toContainText("-lm");
  await expect(page.getByRole("main").getByRole("button")).toHaveCount(0);
  await open(page, "Agents");
  await page.getByRole("link", { name: "Build the calculator" }).click();
  await expect(page.getByRole("alert")).toContainText("needs a token with");
  await open(page, "Network");
  await expect(page.getByRole("heading", { level: 2 })).toHaveText(["Bank team"]);
  daemon.cli("token", "revoke", "viewer");
  await expect(heading(page)).toHaveText("Sign in to Folklore");
});

test("a page on another port gets no credential and changes nothing", async ({ ui, daemon, serve }) => {
  const other = await ui.context().newPage();
  await other.goto(await serve((_, response) => response.writeHead(200, { "content-type": "text/html" }).end("Hi")));
  expect(await ui.context().cookies()).toEqual([]);
  expect(await other.evaluate(() => localStorage.length)).toBe(0);
  const body = JSON.stringify({ kind: "strategy", title: "Planted", content: "From another origin." });
  const init = { method: "POST", mode: "no-cors", credentials: "include", body } as const;
  await other.evaluate(({ url, init }) => fetch(`${url}/v1/teach`, init), { url: daemon.url, init });
  expect(await daemon.post("list", {})).toMatchObject({ total: 0 });
});

test("the content security policy forbids markup from strings, other origins and frames", async ({
  page,
  daemon,
  serve,
}) => {
  const url = await serve((_, response) => response.end());
  const response = await page.goto(daemon.cli("ui"));
  expect(response?.headers()["content-security-policy"]).toContain("frame-ancestors 'none'");
  await expect(page.evaluate(() => (document.body.innerHTML = "<b>"))).rejects.toThrow("TrustedHTML");
  await expect(page.evaluate((url) => fetch(url, { mode: "no-cors" }), url)).rejects.toThrow("Failed to fetch");
});

test("it works behind a proxy that adds a path prefix", async ({ page, daemon, serve }) => {
  const proxy = await serve((incoming, outgoing) => {
    const path = incoming.url?.split("/memory")[1] ?? "/missing";
    const headers = { ...incoming.headers, host: new URL(daemon.url).host, origin: daemon.url };
    const forwarded = request(daemon.url + path, { method: incoming.method, headers }, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    );
    incoming.pipe(forwarded).on("error", () => outgoing.destroy());
  });
  await page.goto(daemon.cli("ui").replace(daemon.url, `${proxy}/memory`));
  await expect(card(page, "Lessons per day")).toBeVisible();
});
