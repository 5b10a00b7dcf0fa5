import { expect, type Locator } from "@playwright/test";
import type { Daemon } from "./daemon";
import {
  button,
  card,
  DANGEROUS,
  expectAccessible,
  gotPast,
  heading,
  open,
  rejecting,
  SCREENS,
  search,
  select,
  test,
} from "./fixtures";

/** Text that would create an element if a field were treated as HTML. */
const markup = (field: string) => `"><img class=planted src=x onerror=alert('${field}')>`;

/** Puts markup into every field that a user, an agent, a peer or a model service supplies. */
async function plant(daemon: Daemon, peer: Daemon, model: string): Promise<void> {
  const fields = (...names: string[]) => Object.fromEntries(names.map((name) => [name, markup(name)]));
  const bank = markup("bank");
  daemon.cli("bank", "create", bank);
  daemon.invite(peer, markup("invitation"), bank);
  const id = await daemon.teach(markup("title"), `\`${markup("content")}\` ${DANGEROUS} ${"wide".repeat(60)}`, {
    ...fields("applies_when", "not_when", "task", "domain", "bank"),
    tags: [markup("tag")],
    evidence: fields("agent", "judged_by"),
  });
  peer.cli("sync", "--wait");
  await peer.post("dispute", { id, ...fields("reason") });
  const run = await daemon.record(markup("goal"), [], fields("agent", "bank"));
  await daemon.post("step", { run, n: 1, ...fields("think", "action", "observation") });
  await daemon.induce(run, model);
  await peer.teach(markup("rule"), markup("advice"), { tags: [`project:${markup("project")}`, "correction"] });
  for (const session of ["earlier", markup("session")]) {
    const origin = { session, ...fields("project", "bank") };
    await daemon.converse(markup("prompt"), gotPast(`error: the client is older than ${markup("error")}`), origin);
  }
}

for (const [name, options] of Object.entries(SCREENS)) {
  test.describe(`on ${name}`, () => {
    test.use(options);

    test("every view keeps markup as text, passes axe and fits the screen", async ({
      ui,
      daemon,
      startDaemon,
      serve,
    }) => {
      await plant(daemon, await startDaemon(), await serve(rejecting(markup("refusal"))));
      const shows = async (...fields: string[]) => {
        for (const field of fields) await expect(ui.getByRole("main")).toContainText(markup(field));
        await expect(ui.locator(".planted, [aria-busy=true]")).toHaveCount(0);
        await expectAccessible(ui);
      };
      const follow = (field: string) =>
        ui
          .getByRole("link", { name: markup(field) })
          .first()
          .click();
      await expect(ui.locator("html")).toHaveCSS("color-scheme", options.colorScheme);
      await ui.getByText("Show as a table").click();
      await shows("error");
      await button(ui, "Cure").click();
      await expect(ui.getByRole("dialog")).toContainText(markup("error"));
      await shows();
      await button(ui, "Close").click();
      await open(ui, "Briefings");
      await shows("project", "rule", "advice");
      await open(ui, "Lessons");
      await select(ui, markup("rule"));
      await shows("title", "domain", "project", "invitation");
      await button(ui, "Pin").click();
      await shows();
      await button(ui, "Cancel").click();
      await search(ui, markup("task"));
      await shows("title", "content", "bank");
      await follow("title");
      await shows("title", "content", "applies_when", "not_when", "task", "tag", "agent", "judged_by", "reason");
      await button(ui, "Write a correction").click();
      await expect(ui.getByRole("textbox", { name: "Title" })).toHaveValue(markup("title"));
      await shows();
      await button(ui, "Cancel").click();
      await open(ui, "Review");
      await expect(card(ui, "Review queue")).toBeVisible();
      await button(ui, "Write the lesson").click();
      await ui.getByRole("dialog").getByText("what got past it").click();
      await shows();
      await button(ui, "Cancel").click();
      await shows("content", "bank", "error", "project");
      await open(ui, "Agents");
      await shows("goal", "agent", "prompt", "refusal");
      await follow("goal");
      await shows("goal", "think", "action", "observation");
      await ui.goBack();
      await follow("prompt");
      await shows("session", "error");
      await open(ui, "Network");
      await shows("bank", "invitation");
      await button(ui, "Sign out").click();
      await shows();
    });
  });
}

test("the keyboard alone teaches, finds and rates a lesson, and switches the theme", async ({ ui }) => {
  const { keyboard } = ui;
  const tabTo = async (target: Locator, key = "Tab") => {
    for (let presses = 0; presses < 20 && !(await target.evaluate((it) => it.matches(":focus"))); presses++) {
      await keyboard.press(key);
    }
    await expect(target).toHaveCSS("outline-style", "solid");
  };
  const activate = (target: Locator, key?: string) => tabTo(target, key).then(() => keyboard.press("Enter"));
  await activate(button(ui, "Skip to content"), "Shift+Tab");
  await expect(heading(ui)).toBeFocused();
  await activate(ui.getByRole("link", { name: "Lessons" }), "Shift+Tab");
  await activate(button(ui, "Teach a lesson"));
  await expect(ui.getByRole("textbox", { name: "Title" })).toBeFocused();
  await keyboard.press("Escape");
  await expect(button(ui, "Teach a lesson")).toBeFocused();
  await keyboard.press("Enter");
  await keyboard.type("Pin Rust");
  await keyboard.press("Tab");
  // What was typed must survive a live update.
  await ui.waitForResponse("**/v1/status");
  await keyboard.type("Use 1.88");
  await activate(button(ui, "Save"));
  await expect(heading(ui)).toHaveText("Pin Rust");
  await expect(heading(ui)).toBeFocused();
  await ui.goBack();
  await tabTo(ui.getByLabel("Task or error"));
  await keyboard.type("Pin Rust\n");
  await activate(card(ui, "Matches").getByRole("link", { name: "Pin Rust" }));
  await activate(button(ui, "It helped"));
  await expect(card(ui, "Evidence and history")).toContainText("helped");
  await activate(button(ui, "Switch theme"), "Shift+Tab");
  await ui.reload();
  await expect(ui.locator("html")).toHaveCSS("color-scheme", "dark");
});
