import { expect } from "@playwright/test";
import type { Counts } from "../src/api/types";
import { button, card, LINK_ERROR, open, RECOVERY, search, submit, test } from "./fixtures";

test("empty views say what to do next", async ({ ui }) => {
  const hints = {
    Overview: "install",
    Lessons: "bank join",
    Projects: "install",
    Briefings: "install",
    Review: "bank policy",
    Agents: "begin",
    Network: "bank invite",
  };
  for (const [view, command] of Object.entries(hints)) {
    await open(ui, view);
    await expect(ui.getByRole("main")).toContainText(`folklore ${command}`);
  }
});

test("the figures update live, equal `folklore stats` and ignore the dashboard's searches", async ({ ui, daemon }) => {
  daemon.cli("bank", "create", "unused");
  await daemon.converse("Build the calculator", RECOVERY);
  await daemon.converse("Ship the release", RECOVERY);
  const stats = () => (JSON.parse(daemon.cli("stats", "--json")) as { totals: Counts }).totals;
  const totals = stats();
  expect(totals).toMatchObject({ learned: 1, given: 1, helped: 1, errors: 2 });
  await expect(ui.locator(".tiles .figure")).toHaveText(["1", "1", "1", "0"]);
  const added = totals.added_tokens.toLocaleString("en");
  await expect(card(ui, "Cost")).toContainText(added);
  await expect(card(ui, "Top errors with a known fix")).toContainText(`2×${LINK_ERROR}`);
  await ui.getByText("Show as a table").click();
  await expect(ui.getByRole("cell", { name: added, exact: true })).toBeVisible();
  await button(ui, "7 days").click();
  await expect(ui.locator(".plot .given")).toHaveCount(7);

  await open(ui, "Lessons");
  await search(ui, `cc area.c\n${LINK_ERROR}\ncollect2: error: ld returned 1 exit status`);
  await expect(card(ui, "Matches")).toContainText("same error signature");
  expect(stats()).toEqual(totals);
  await open(ui, "Overview");
  await ui.getByLabel("Filter by bank").selectOption("unused");
  await expect(ui.locator(".tiles .figure")).toHaveText(["0", "0", "0", "0"]);
});

test("a fix that is taught for an error reaches the next agent", async ({ ui, daemon }) => {
  await daemon.converse("Build the calculator", RECOVERY.slice(0, 1));
  await button(card(ui, "Top errors without a known fix"), "Teach a fix").click();
  await submit(ui, "Save", { Title: "Link the maths library", Advice: "Add `-lm`." });
  await expect(card(ui, "Advice")).toContainText(LINK_ERROR);
  await open(ui, "Overview");
  await expect(card(ui, "Top errors with a known fix").getByRole("link")).toHaveText([
    "Link the maths library",
    "Its runs",
  ]);
  expect((await daemon.post<{ text: string }>("context", { query: LINK_ERROR, error: true })).text).toContain("-lm");
});

test("a repeated error offers its cure as text to copy", async ({ ui, daemon, context }) => {
  await context.grantPermissions(["clipboard-read", "clipboard-write"]);
  for (const task of ["Build the calculator", "Ship the release"]) await daemon.converse(task, RECOVERY);
  await button(card(ui, "Top errors with a known fix"), "Cure").click();
  await expect(ui.getByRole("group", { name: "A task for an agent" })).toContainText(/undefined reference.*-lm/s);
  const line = ui.getByRole("group", { name: "AGENTS.md" });
  await button(line, "Copy").click();
  await expect(line).toContainText("Copied");
  expect(await ui.evaluate(() => navigator.clipboard.readText())).toMatch(/^- .*-lm/);
});
