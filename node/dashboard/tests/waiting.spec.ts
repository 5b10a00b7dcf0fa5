import { expect } from "@playwright/test";
import { button, card, expectAccessible, open, submit, test } from "./fixtures";

const CORRECTION = "The expected answer is the second group.";

test("a lesson that needs a private word is shared or discarded", async ({ ui, daemon, serve, startDaemon }) => {
  const add = (text: string) => ({ quote: CORRECTION, action: "add", kind: "convention", text });
  const operations = [add("Send <b>neuropathy</b> to the second group."), add("Ask Mrs Brandvold first.")];
  const url = await serve((_, response) => {
    const message = { role: "assistant", content: JSON.stringify({ operations }) };
    response.end(JSON.stringify({ choices: [{ finish_reason: "stop", message }] }));
  });
  await daemon.configure(`[induction]\nprovider = "openai"\nmodel = "m"\nurl = "${url}"`);
  const run = await daemon.record("Mrs Brandvold has neuropathy. Which group?", [["respond: The first.", "Sure?"]]);
  await daemon.post("end", { run, outcome: "failure", correction: CORRECTION });
  await expect.poll(() => daemon.cli("review").match(/^waiting /gm)?.length).toBe(2);
  const lab = await startDaemon();
  daemon.invite(lab, "lab");
  await expect.poll(() => lab.cli("review")).toContain("2 waiting lessons");
  const atLab = await ui.context().newPage();
  await atLab.goto(lab.cli("ui"));
  await open(atLab, "Review");
  await expect(card(atLab, "Pending review at each site")).toContainText("2 lessons with words that may be private");
  await expect(atLab.getByRole("navigation", { name: "Views" })).toContainText("Review2");
  await expectAccessible(atLab);
  await atLab.close();
  await ui.goto("about:blank");
  await ui.goto(daemon.cli("ui"));

  await open(ui, "Review");
  const items = card(ui, "Review queue").getByRole("listitem");
  const useful = items.filter({ hasText: "Send <b>neuropathy</b>" });
  await expect(useful).toContainText('Its model needs "neuropathy", which may be private');
  await expect(useful.locator("mark")).toHaveText("neuropathy");
  await expect(useful.getByText("share it. Otherwise discard it.")).toBeVisible();
  await expect(useful.getByText("folklore approve")).toBeHidden();
  await useful.getByText("On the command line").click();
  await expect(useful.getByText("folklore approve")).toBeVisible();
  await expectAccessible(ui);
  await button(useful, "Share").click();
  await submit(ui, "Share");
  await button(items.filter({ hasText: "Brandvold" }), "Discard").click();
  await submit(ui, "Discard");
  await expect(card(ui, "Review queue")).toContainText("Nothing to review");
  expect(daemon.cli("list")).toContain("neuropathy");
  expect(daemon.cli("list")).not.toContain("Brandvold");
});
