import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect, type Page } from "@playwright/test";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, open, SCREENS, test } from "./fixtures";

const RULE = "A damaged parcel is booked to the reserve account.";

/** Stands in for both models. The agent follows the rule only if its prompt has it, and the writer copies it. */
const models: RequestListener = (request, response) =>
  void text(request).then((body) => {
    const knowsRule = body.includes(RULE);
    const lesson = { quote: RULE, action: "add", kind: "strategy", text: RULE, when: ["damaged parcel"] };
    const content = body.includes('"model":"agent"')
      ? `Booked to ${knowsRule ? "reserve" : "returns"}.`
      : JSON.stringify({ operations: knowsRule ? [lesson] : [], lessons: [] });
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ choices: [{ message: { role: "assistant", content }, finish_reason: "stop" }] }));
  });

/** Plays and grades a run of one request, and returns the agent's answer. */
async function refund(gateway: string, order: number): Promise<string> {
  const headers = { "content-type": "application/json", "Folklore-Run": `order-${order}` };
  const messages = [{ role: "user", content: `Refund order ${order}, a damaged parcel.` }];
  const post = (path: string, body: object) =>
    fetch(gateway + path, { method: "POST", headers, body: JSON.stringify(body) });
  const answer = await (await post("/v1/chat/completions", { model: "agent", messages })).text();
  expect((await post("/folklore/end", { outcome: answer.includes("reserve") })).status).toBe(200);
  return answer;
}

async function finish(daemon: Daemon, task: string, answer: string, grade: object, project = "shop"): Promise<void> {
  const run = await daemon.record(task, [[`respond: ${answer}`, ""]], { tags: [`project:${project}`] });
  await daemon.post("end", { run, ...grade });
}

const finishedRuns = (page: Page) => card(page, "Finished runs").getByRole("link");

test("a reviewer corrects a failed run, and an agent at another site gets the lesson", async ({
  page,
  startDaemon,
  serve,
}) => {
  const [here, there, url] = await Promise.all([startDaemon(), startDaemon(), serve(models)]);
  await here.configure(`[induction]\nprovider = "openai"\nurl = "${url}"\nmodel = "writer"`);
  here.cli("bank", "create", "fleet");
  here.cli("bank", "policy", "fleet", "--customer-data", "no");
  here.invite(there, "there", "fleet");
  const [near, far] = await Promise.all([here.startGateway(url, "fleet"), there.startGateway(url, "fleet")]);
  expect(await refund(near, 11)).toContain("returns");
  expect(await refund(far, 12)).toContain("returns");

  await page.goto(here.cli("ui"));
  await expect(card(page, "Pass rate")).toContainText("0 of 1 graded run passed");
  await card(page, "Pass rate").getByRole("link", { name: "1 run" }).click();
  await finishedRuns(page).click();
  await expect(card(page, "Answer")).toContainText("Booked to returns.");
  await page.getByRole("textbox", { name: "Correction" }).fill(RULE);
  await button(page, "Fail and correct").click();
  await expect(card(page, "Feedback")).toContainText(RULE);
  await expect(card(page, "What it taught").getByRole("link")).toContainText("reserve account");

  there.cli("sync", "--wait");
  expect(await refund(far, 13)).toContain("reserve");
  await page.goto(there.cli("ui"));
  await expect(card(page, "Pass rate")).toContainText("1 of 2 graded runs passed");
  await open(page, "Agents");
  await finishedRuns(page).first().click();
  await expect(card(page, "Added to the prompt").getByRole("link")).toContainText("reserve account");
});

test("the keyboard works through the filtered runs, and a new grade moves a count", async ({ ui, daemon }) => {
  await finish(daemon, "Refund the lamp", "Booked to returns.", { outcome: false });
  await finish(daemon, "Refund the flight", "Booked to returns.", { outcome: false }, "airline");
  await finish(daemon, "Refund the tent", "Booked to returns.", { outcome: true });
  await finish(daemon, "Refund the book", "Booked to claims.", { outcome: false });
  await finish(daemon, "Refund the chair", "Booked to returns.", { outcome: false });
  await open(ui, "Agents");
  await ui.getByLabel("Outcome").selectOption("failure");
  await expect(finishedRuns(ui)).toHaveCount(4);
  await ui.getByLabel("Project").selectOption("shop");
  await expect(finishedRuns(ui)).toHaveCount(3);
  await ui.getByLabel("Contains").pressSequentially("RETURNS\n");
  await expect(finishedRuns(ui)).toHaveText(["Refund the chair", "Refund the lamp"]);
  await finishedRuns(ui).first().press("Enter");

  const grade = card(ui, "Grade").locator(".badge");
  await expect(grade).toHaveText("failure");
  await ui.keyboard.press("p");
  await expect(grade).toHaveText("success");
  await expect(button(ui, "Next run")).toBeEnabled();
  await ui.keyboard.press("j");
  await expect(card(ui, "Task")).toContainText("Refund the lamp");
  await ui.keyboard.press("c");
  await ui.keyboard.type("pick a jar");
  await ui.keyboard.press("Control+Enter");
  await expect(ui.getByRole("alert")).toContainText("no model reads ended runs");
  await expect(ui.getByRole("textbox", { name: "Correction" })).toHaveValue("pick a jar");
  await expect(button(ui, "Next run")).toBeDisabled();
  await open(ui, "Overview");
  await expect(card(ui, "Pass rate")).toContainText("2 of 5 graded runs passed");
  await expect(card(ui, "Control group")).toContainText("A trend alone proves nothing");
});

test("a read-only token neither reads, searches nor grades a run's text", async ({ page, daemon }) => {
  await finish(daemon, "Refund the lamp", "Booked to returns.", { outcome: false });
  await page.goto(daemon.linkForToken("viewer", "--scope", "read"));
  await open(page, "Agents");
  const shown = page.waitForRequest("**/runs/show");
  await finishedRuns(page).click();
  await expect(page.getByRole("alert")).toContainText("write scope");
  await expect(card(page, "Grade")).toHaveCount(0);

  const request = await shown;
  const headers = { authorization: request.headers().authorization ?? "" };
  const post = (route: string, data: object) => page.request.post(`${daemon.url}/v1/${route}`, { headers, data });
  const { id } = request.postDataJSON() as { id: string };
  expect((await post("end", { run: id, outcome: true })).status()).toBe(403);
  const search = { finished: true, text: "returns" };
  expect(await daemon.post("runs/recent", search)).toMatchObject({ total: 1, runs: [{ outcome: "failure" }] });
  expect(await (await post("runs/recent", search)).json()).toMatchObject({ total: 0 });
});

test("markup in a run, its grade and its example stays text", async ({ ui, daemon }) => {
  const markup = (field: string) => `"><img class=planted src=${field}>`;
  daemon.cli("bank", "policy", "home", "--customer-data", "no", "--examples", "on");
  const grade = { outcome: false, reason: markup("reason"), judged_by: markup("judge") };
  await finish(daemon, markup("task"), markup("answer"), grade, markup("project"));
  await ui.setViewportSize(SCREENS["a dark phone"].viewport);
  await expect(card(ui, "Pass rate")).toContainText(markup("project"));
  await card(ui, "Pass rate")
    .getByRole("link", { name: /^\d+ runs?$/ })
    .click();
  await finishedRuns(ui).click();
  await ui.getByRole("textbox", { name: "Right answer" }).fill(markup("expected"));
  await button(ui, "Fail and correct").click();
  for (const title of ["Answer", "What it taught"]) await expect(card(ui, title)).toContainText(markup("expected"));
  for (const field of ["task", "answer", "reason", "judge", "project"]) {
    await expect(ui.getByRole("main")).toContainText(markup(field));
  }
  await expect(ui.locator(".planted")).toHaveCount(0);
  await expectAccessible(ui);

  const run = await daemon.record(markup("task"), [], { tags: [`project:${markup("project")}`] });
  await daemon.post("context", { run, query: markup("task") });
  await daemon.post("end", { run, outcome: false });
  await ui.reload();
  await button(ui, "Previous run").click();
  await expect(card(ui, "Added to the prompt")).toContainText(markup("expected"));
});
