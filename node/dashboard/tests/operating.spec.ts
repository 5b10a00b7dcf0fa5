import { text } from "node:stream/consumers";
import { expect, type Page } from "@playwright/test";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, open, SCREENS, submit, test } from "./fixtures";

const TYPO = "A kettle is always refunded.";
const MEANT = "A kettle is always repaired.";

async function decide(daemon: Daemon, part: string, outcome: string): Promise<void> {
  const run = await daemon.record(`Decide the claim for a ${part}`, [["respond: replace", ""]]);
  await daemon.post("end", { run, outcome });
}

async function signInAgain(page: Page, daemon: Daemon): Promise<void> {
  await page.goto("about:blank");
  await page.goto(daemon.cli("ui"));
}

test("a correction is changed and removed, and a run that was read beside it has taught nothing", async ({
  ui,
  daemon,
  serve,
}, testInfo) => {
  let answer = () => {};
  const mayAnswer = new Promise<void>((resolve) => (answer = resolve));
  const url = await serve((request, response) => {
    void text(request).then(async (body) => {
      const said = [TYPO, MEANT].filter((it) => body.includes(it));
      if (said.length > 0) await mayAnswer;
      const operations = said.map((it) => ({ quote: it, action: "add", kind: "strategy", title: it, text: it }));
      const message = { role: "assistant", content: JSON.stringify({ operations, terms: ["kettle"] }) };
      response.end(JSON.stringify({ choices: [{ finish_reason: "stop", message }] }));
    });
  });
  daemon.cli("bank", "policy", "home", "--customer-data", "identifiers");
  await daemon.configure(
    `[induction]\nprovider = "openai"\nmodel = "m"\nurl = "${url}"\nwindow = 100\nepisodes = true`,
  );
  await decide(daemon, "toaster", "success");
  await decide(daemon, "kettle", "unknown");
  await signInAgain(ui, daemon);
  await open(ui, "Agents");
  await ui.getByRole("link", { name: "kettle" }).click();
  await ui.getByRole("textbox", { name: "Correction" }).fill(TYPO);
  await button(ui, "Fail and correct").click();
  await expect(card(ui, "Feedback").getByText(TYPO, { exact: true })).toBeVisible();
  await open(ui, "Agents");
  await expect(card(ui, "Job queue")).toContainText("learning from a corrected run");
  await ui.screenshot({ path: testInfo.outputPath("job.png") });
  answer();
  await ui.getByRole("link", { name: "toaster" }).click();
  await expect(card(ui, "Read alongside")).toContainText(TYPO);
  await expect(card(ui, "What it taught")).toContainText("Nothing so far");
  await ui.screenshot({ path: testInfo.outputPath("alongside.png") });

  await open(ui, "Agents");
  await card(ui, "Finished runs").getByRole("link", { name: "kettle" }).click();
  await expect(card(ui, "What it taught")).toContainText(TYPO);
  await button(ui, "Edit correction").click();
  await expect(ui.getByRole("dialog").getByRole("textbox", { name: "Correction" })).toHaveValue(TYPO);
  await expectAccessible(ui);
  await ui.screenshot({ path: testInfo.outputPath("edit.png") });
  await submit(ui, "Save", { Correction: MEANT, "Right answer": "repair" });
  await expect(card(ui, "What it taught")).toContainText(MEANT);
  await expect(card(ui, "Feedback")).not.toContainText(TYPO);
  expect(daemon.cli("list")).not.toContain(TYPO);
  await ui.screenshot({ path: testInfo.outputPath("edited.png") });

  await button(ui, "Edit correction").click();
  await expect(ui.getByRole("dialog").getByRole("textbox", { name: "Correction" })).toHaveValue(MEANT);
  await expect(ui.getByRole("dialog").getByRole("textbox", { name: "Right answer" })).toHaveValue("repair");
  await button(ui.getByRole("dialog"), "Cancel").click();
  await button(ui, "Remove correction").click();
  await submit(ui, "Remove");
  await expect(button(ui, "Remove correction")).toBeHidden();
  await expect(card(ui, "Grade")).toContainText("failure");
  expect(daemon.cli("list")).not.toContain("kettle");
});

test("a control run is marked, and can be left out of the list", async ({ ui, daemon }, testInfo) => {
  await daemon.configure("[hooks]\ncontrol_share = 1.0");
  await daemon.converse("Decide the claim for a mixer", [["get_claim", "open"]], { agent: "fleet", session: "mixer" });
  await daemon.post("end", { run: "mixer", outcome: "failure" });
  await decide(daemon, "kettle", "success");
  await signInAgain(ui, daemon);
  await open(ui, "Agents");
  const finished = card(ui, "Finished runs");
  await expect(finished.getByRole("row", { name: "control group" })).toContainText("mixer");
  await expectAccessible(ui);
  await ui.screenshot({ path: testInfo.outputPath("list.png") });
  await ui.getByRole("combobox", { name: "Group" }).selectOption("With lessons");
  await expect(finished.getByRole("link")).toHaveText([/kettle/]);
  await ui.getByRole("combobox", { name: "Group" }).selectOption("Control group");
  await finished.getByRole("link", { name: "mixer" }).click();
  await expect(card(ui, "Added to the prompt")).toContainText("because it is in the control group");
});

test("Back returns to the list's page, and to the overview's period and agent", async ({ ui, daemon }) => {
  for (const project of ["abacus", "calculator"]) {
    await daemon.converse("Add it up", [["sum", "3"]], { agent: "fleet", session: project, project });
    await daemon.post("end", { run: project, outcome: "success" });
  }
  for (let n = 0; n < 24; n++) await decide(daemon, `part ${n}`, "success");
  const agent = card(ui, "Turns and tokens").getByRole("button", { pressed: false }).first();
  const name = await agent.innerText();
  await agent.click();
  await button(ui, "7 days").click();
  await open(ui, "Agents");
  const finished = card(ui, "Finished runs");
  await button(finished, "Next").click();
  await expect(finished.getByRole("link")).toHaveCount(1);
  await finished.getByRole("link").click();
  await ui.getByRole("link", { name: "Back to the list" }).click();
  await expect(finished).toContainText("26–26 of 26");
  await ui.getByRole("combobox", { name: "Outcome" }).selectOption("Success");
  await expect(finished).toContainText("1–25 of 26");
  for (let n = 0; n < 3; n++) await ui.goBack();
  await expect(finished).toContainText("26–26 of 26");
  await ui.goBack();
  await expect(button(ui, "7 days")).toHaveAttribute("aria-pressed", "true");
  await expect(button(ui, name)).toHaveAttribute("aria-pressed", "true");
});

test("a fleet's empty views lead to the gateway, and the first step needs no scrolling", async ({
  ui,
  daemon,
}, testInfo) => {
  await expect(card(ui, "Connect an agent").getByText("folklore fleet init")).toBeInViewport();
  daemon.cli("fleet", "init");
  await expect(card(ui, "Connect an agent")).not.toContainText("install");
  await ui.screenshot({ path: testInfo.outputPath("overview.png") });
  const steps = { Projects: "gateway", Lessons: "gateway", Briefings: "gateway", Agents: "gateway" };
  for (const [view, command] of Object.entries({ ...steps, Network: "fleet join", Overview: "gateway" })) {
    await open(ui, view);
    await expect(ui.getByRole("main").getByText(`folklore ${command}`).first()).toBeVisible();
    await expect(ui.getByRole("main")).not.toContainText(/folklore (install|team|scan)/);
  }
  await ui.setViewportSize(SCREENS["a dark phone"].viewport);
  await expect(card(ui, "Connect an agent").getByText("folklore gateway")).toBeInViewport();
  await expectAccessible(ui);
});
