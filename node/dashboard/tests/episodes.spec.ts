import { expect } from "@playwright/test";
import { button, card, gotPast, heading, open, submit, test } from "./fixtures";

test("an episode without a lesson is answered or dismissed, and the lesson links to it", async ({ ui, daemon }) => {
  const shop = { project: "shop" };
  for (const table of ["tariff", "tariff", "stock", "stock", "stock"]) {
    await daemon.converse(`Publish the ${table} offer`, gotPast(`The ${table} table is older than its source.`), shop);
  }
  await open(ui, "Review");
  const items = card(ui, "Awaiting a lesson").locator("ul > li");
  await expect(items).toContainText([/stock table.*in 3 conversations/, /tariff table.*in 2 conversations/]);
  await button(items.first(), "Dismiss").click();
  await submit(ui, "Dismiss");
  await expect(items).toHaveCount(1);
  await button(items, "Write the lesson").click();
  await submit(ui, "Save", { "The cause and the remedy": "Regenerate the tariff table before publishing." });
  await expect(card(ui, "Awaiting a lesson")).toContainText("No episode needs a lesson");
  expect(await daemon.converse("Rename a button", [], shop)).toContain("Regenerate the tariff table");

  await open(ui, "Lessons");
  await ui.getByRole("link", { name: "Regenerate the tariff table" }).click();
  await expect(card(ui, "Evidence and history")).toContainText("Sourceperson");
  await card(ui, "Learned from").getByRole("link", { name: "Publish the tariff offer" }).click();
  await expect(heading(ui)).toHaveText("Publish the tariff offer");
});
