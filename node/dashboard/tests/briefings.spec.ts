import { expect } from "@playwright/test";
import { button, card, DANGEROUS, open, RECOVERY, select, submit, test } from "./fixtures";

const project = "example.com/acme/shop";

test("a briefing is what the next agent gets, and a pin leads it until it is removed", async ({ ui, daemon }) => {
  await daemon.converse("In this project we always use tabs.", [], { project: "blog" });
  await daemon.converse("In this project we always use pnpm.", RECOVERY, { project });
  await daemon.teach("Ship on Tuesdays", "Releases leave on Tuesdays, after the review.");
  await daemon.teach("Overwrite the branch", DANGEROUS, { tags: [`project:${project}`] });
  await open(ui, "Lessons");
  await select(ui, "Ship on Tuesdays", "Overwrite the branch");
  await button(ui, "Pin").click();
  await submit(ui, "Pin");
  await expect(ui.getByRole("dialog").getByRole("alert")).toContainText(
    /Pinned 1 lesson, but not 1.*pending review until/,
  );
  await button(ui, "Cancel").click();

  await open(ui, "Briefings");
  await expect(ui.getByRole("combobox", { name: "Project" })).toHaveValue(project);
  const items = card(ui, "Lessons in order").getByRole("listitem");
  await expect(items).toContainText([/Tuesdays.*pinned/, "pnpm", "-lm"]);
  expect(await daemon.post("stats", {})).toMatchObject({ totals: { given: 0 } });
  const shown = await card(ui, "As the agent gets it").locator("pre").textContent();
  expect(await daemon.converse("Rename a button", [], { project })).toBe(shown);

  await button(items.filter({ hasText: "-lm" }), "Pin").click();
  await expect(items).toContainText(["Tuesdays", /-lm.*pinned/, "pnpm"]);
  await button(items.first(), "Unpin").click();
  await expect(items).toContainText(["-lm", "pnpm"]);
  await expect(items).toHaveCount(2);
  await ui.getByRole("combobox", { name: "Project" }).selectOption("blog");
  await expect(items).toHaveText([/tabs/]);
  await ui.getByLabel("Task").fill("Ship on Tuesdays");
  await button(ui, "Preview").click();
  await expect(card(ui, "As the agent gets it")).toContainText("after the review");

  await daemon.teach("Ship on Tuesdays only", "Nothing leaves before noon.", { tags: ["project:blog"] });
  await button(ui, "Preview").click();
  await expect(card(ui, "As the agent gets it")).toContainText("before noon");
});

test("a pinned lesson offers Unpin in place of Pin", async ({ ui, daemon }) => {
  await daemon.teach("Ship on Tuesdays", "Releases leave on Tuesdays.", { tags: [`project:${project}`] });
  await open(ui, "Lessons");
  await ui.getByRole("link", { name: "Ship on Tuesdays" }).click();
  await button(ui, "Pin").click();
  await submit(ui, "Pin");
  await expect(ui.getByRole("main")).toContainText(`pinned in ${project}`);
  await expect(button(ui, "Pin")).toBeHidden();
  await button(ui, "Unpin").click();
  await expect(button(ui, "Pin")).toBeVisible();
  await expect(ui.getByRole("main")).not.toContainText("pinned in");
});
