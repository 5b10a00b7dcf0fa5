import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect, type Page } from "@playwright/test";
import type { Routes } from "../src/api/types";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, heading, open, SCREENS, submit, test } from "./fixtures";

const project = "desk";
const TASK = "Decide this warranty claim for a kettle.";
const TITLE = "Warranty decisions";

const rule = (answer: string) => `For a warranty claim, go by the part:\n- kettle: ${answer}\n- toaster: replace`;

/** The writer believes the latest right answer, and rewrites its one rule. */
function write(prompt: string): object[] {
  const [known = "", runs = ""] = prompt.split("\nCONVERSATION\n");
  const [quote, answer] = [...runs.matchAll(/The expected answer is: (\w+)/g)].at(-1) ?? [];
  if (!answer) return [];
  const id = /^L\d+/m.exec(known)?.[0];
  const action = id ? "replace" : "add";
  return [{ action, id, quote, kind: "strategy", title: TITLE, text: rule(answer), when: ["warranty claim"] }];
}

/** Stands in for both models. The agent answers what its prompt says about kettles. */
const models: RequestListener = (request, response) =>
  void text(request).then((body) => {
    const { model, messages = [] } = JSON.parse(body || "{}") as { model?: string; messages?: { content: string }[] };
    const content =
      model === "agent"
        ? [...body.matchAll(/kettle: (\w+)/g)].map(([, answer]) => answer).join(" or ")
        : JSON.stringify({ operations: write(messages[1]?.content ?? ""), terms: ["kettle", "toaster"] });
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ choices: [{ message: { role: "assistant", content }, finish_reason: "stop" }] }));
  });

async function fail(daemon: Daemon, task: string, answer: string, expected: string): Promise<void> {
  const run = await daemon.record(task, [[`respond: ${answer}`, ""]], { tags: [`project:${project}`] });
  await daemon.post("end", { run, outcome: "failure", expected });
}

async function rulesAt(daemon: Daemon): Promise<string[]> {
  return (await daemon.post<Routes["handbook"][1]>("handbook", { project })).rules.map(({ text }) => text);
}

/** Fails a run, and waits until the rule has its right answer. */
async function learn(daemon: Daemon, answer: string, expected: string): Promise<void> {
  await fail(daemon, `${TASK} The clerk suggests to ${answer}.`, answer, expected);
  const written = () => daemon.post("jobs/retry", { id: "attempts" }).then(() => rulesAt(daemon));
  await expect.poll(written, { timeout: 90_000 }).toEqual([rule(expected)]);
}

async function ask(gateway: string): Promise<string | undefined> {
  const headers = {
    "content-type": "application/json",
    "Folklore-Project": project,
    "Folklore-Run": crypto.randomUUID(),
  };
  const body = JSON.stringify({ model: "agent", messages: [{ role: "user", content: TASK }] });
  const response = await fetch(`${gateway}/v1/chat/completions`, { method: "POST", headers, body });
  return ((await response.json()) as { choices: { message: { content: string } }[] }).choices[0]?.message.content;
}

const entries = (page: Page, title: string) => card(page, title).locator(".timeline > li");

test("an operator takes back what a broken grader taught, and a site that was away follows", async ({
  page,
  startDaemon,
  serve,
}) => {
  const [here, there, url] = await Promise.all([startDaemon(), startDaemon(), serve(models)]);
  await here.configure(`[induction]\nprovider = "openai"\nurl = "${url}"\nmodel = "writer"\nscreen = false`);
  const { ticket } = JSON.parse(here.cli("fleet", "init", "--json")) as { ticket: string };
  there.cli("fleet", "join", ticket);
  // A restart applies the settings that the fleet has saved.
  await Promise.all([here, there].map((site) => site.stop().then(() => site.start())));
  await learn(here, "replace", "repair");
  await learn(here, "repair", "refuse");
  await expect.poll(() => there.post("sync", {}).then(() => rulesAt(there).catch(() => []))).toEqual([rule("refuse")]);
  const gateway = await there.startGateway(url, "fleet");
  await expect.poll(() => ask(gateway)).toBe("refuse");
  const { node: peer } = JSON.parse(there.cli("status", "--json")) as { node: string };
  await here.post("block", { peer, blocked: true });

  await page.goto(here.cli("ui"));
  await expect(heading(page)).toHaveText("Project desk");
  const lines = card(page, "Current rules").getByRole("listitem");
  await expect(lines).toHaveText(["kettle: refuse", "toaster: replace"]);
  await expect(page.getByRole("main")).not.toContainText(/checkout|AGENTS\.md/);
  await expect(card(page, "Pass rate at this site").getByRole("img")).toHaveAccessibleName(/\d change/);
  const spoiled = entries(page, "Changes").first();
  await expect(spoiled).toContainText(/rewritten.*by the model “openai:writer” at this site/);
  await expect(spoiled.locator("del, ins")).toHaveText(["repair", "refuse"]);

  await spoiled.getByRole("link", { name: TITLE }).click();
  const versions = entries(page, "Versions");
  await expect(versions.first()).toContainText("AnsweredrepairRight answerrefuse");
  await expectAccessible(page);
  await button(versions.last(), "Go back to this version").click();
  await expect(page.getByRole("dialog").locator("del, ins")).toHaveText(["refuse", "repair"]);
  expect(await rulesAt(here)).toEqual([rule("refuse")]);
  await submit(page, "Go back");
  await expect(card(page, "Advice")).toContainText("kettle: repair");
  await expect(versions.first()).toContainText(/restored.*current.*by a person/);
  await expect(card(page, "Learned from")).not.toContainText("no longer stored");
  await expect(card(page, "Learned from").getByRole("listitem").first()).toBeVisible();
  expect(await ask(gateway)).toBe("refuse");

  await here.post("block", { peer, blocked: false });
  await expect.poll(() => there.post("sync", {}).then(() => ask(gateway)), { timeout: 90_000 }).toBe("repair");
});

test("a project goes back to before a merge, only as previewed, and that can be undone", async ({ ui, daemon }) => {
  const parts = ["Repair a kettle that leaks.", "Send parcels by rail."];
  const merged = "Mend appliances, and ship them by train.";
  const ids: string[] = [];
  for (const part of parts) ids.push(await daemon.teach(part, part, { project }));
  await daemon.teach("Service", merged, { project, supersedes: ids.join(",") });
  await open(ui, "Projects");
  const latest = entries(ui, "Changes").first();
  await expect(latest).toContainText("Merges 2 versions");
  await button(latest, "Go back to before this").click();
  const preview = ui.getByRole("dialog");
  await expect(preview).toContainText("will be split into 2 rules");

  const added = "Quote prices in euros.";
  await daemon.teach("Currency", added, { project });
  await submit(ui, "Go back");
  await expect(preview.getByRole("alert")).toContainText("changed");
  await expect(preview).toContainText("Currency will be removed");
  await expectAccessible(ui);
  await submit(ui, "Go back");
  await expect(preview).toBeHidden();
  expect((await rulesAt(daemon)).toSorted()).toEqual(parts);

  await expect(latest).toContainText(/^(restored|removed)/);
  await button(latest, "Go back to before this").click();
  await submit(ui, "Go back");
  await expect(preview).toBeHidden();
  expect((await rulesAt(daemon)).toSorted()).toEqual([merged, added]);

  await button(ui, "Go back to a time").click();
  await preview.getByLabel("as they were at").fill("2020-01-01T00:00");
  await expect(preview).toContainText("Service will be removed");
});

test.describe("on a dark phone", () => {
  test.use(SCREENS["a dark phone"]);

  test("lists are rendered, while HTML, links and images stay text", async ({ ui, daemon }) => {
    const planted = ["<img src=planted>", "<a href=planted>form</a>", "[form](planted)", "![chart](planted.png)"];
    const steps = `Steps:\n3. Read \`part\`.\n${planted.map((line) => `   - ${line}\n`).join("")}7. Answer.`;
    const first = await daemon.teach(TITLE, `${steps} Be brief.`, { project });
    await daemon.teach(TITLE, `${steps} ${planted.join(" ")}`, { project, supersedes: first });
    const staysText = async (scope = ui.getByRole("dialog")) => {
      for (const line of planted) await expect(scope).toContainText(line);
      await expect(ui.locator("[src*=planted], [href*=planted]")).toHaveCount(0);
    };
    await open(ui, "Projects");
    const rules = card(ui, "Current rules");
    await expect(rules.locator("ol > li[value='3'] > ul > li")).toHaveText(planted);
    await expect(rules.locator("ol > li[value='7']")).toContainText("Answer.");
    await expect(rules.locator("code")).toHaveText("part");
    await staysText(card(ui, "Changes"));
    await expectAccessible(ui);
    await rules.getByRole("link", { name: "2 versions" }).click();
    await staysText(card(ui, "Versions"));
    await button(ui, "Go back to this version").click();
    await staysText();
  });

  test("a run marks what differs from the right answer, without a long task in the way", async ({ ui, daemon }) => {
    const same = Object.fromEntries(Array.from({ length: 30 }, (_, n) => [`item${n}`, n]));
    const task = `${TASK}\n${"Mind the terms.\n".repeat(100)}`;
    await fail(daemon, task, JSON.stringify({ fee: 12, ...same }), JSON.stringify({ ...same, fee: 15 }, null, 4));
    await open(ui, "Agents");
    await card(ui, "Finished runs").getByRole("link").click();
    const answer = card(ui, "Answer").locator(".diff");
    await expect(answer.locator("del, ins")).toHaveText(["12", "15"]);
    await expect(card(ui, "Answer")).toBeInViewport();
    await expect(answer).not.toContainText("item29");
    await button(answer, "Show unchanged lines").click();
    await expect(answer).toContainText("item29");
  });
});
