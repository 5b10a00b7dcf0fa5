import { expect } from "@playwright/test";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, open, SCREENS, submit, test } from "./fixtures";

const DESCRIPTION = "({parts}) Counts the repairs of <b>each</b> part, and returns a line for each.";
const CODE = `function* count_repairs({ parts }) {
  const results = yield parts.map((part) => ["run_query", { sql: \`select count(*) from yard_jobs where part = '\${part}'\` }]);
  return results.map((text) => \`<i>\${JSON.parse(text).total.toFixed()}</i>\`).join("\\n");
}`;
const TOOLS = [
  { name: "run_query", description: "Runs SQL." },
  { name: "script", description: "Run the body of a JavaScript generator function." },
].map((definition) => ({ type: "function", function: definition }));

interface ScriptReply {
  script: string;
  round: number;
  text: string;
}

async function plantRoutine(daemon: Daemon): Promise<string> {
  await daemon.configure("[induction]\nwindow = 100\nplaybook = true");
  daemon.cli("fleet", "init");
  const tags = ["routine", "playbook", "from-runs", "fact", "project:yard"];
  return daemon.teach("count_repairs", CODE, { kind: "procedure", task: DESCRIPTION, tags, bank: "fleet" });
}

/** Plays a run in which the routine gets this result for both of its calls. */
async function useRoutine(daemon: Daemon, task: string, result: string): Promise<void> {
  const system_prompt = "You work in the back office of a boatyard, and answer questions about its repairs.";
  const run = await daemon.record(task, [], { bank: "fleet", tags: ["project:yard"], system_prompt, tools: TOOLS });
  const given = await daemon.post<{ text: string }>("context", { run, query: task });
  const code = `return yield* ${/count_repairs_\w+/.exec(given.text)?.[0]}({ parts: ["keels", "masts"] })`;
  const { script, round } = await daemon.post<ScriptReply>("script", { code, tools: ["run_query"] });
  const results = [{ text: result }, { text: result }];
  const { text } = await daemon.post<ScriptReply>("script", { script, round, results });
  await daemon.post("step", { run, n: 1, action: `script ${JSON.stringify({ code })}`, observation: text });
  await daemon.post("step", { run, n: 2, action: "respond: There are 14.", observation: "" });
  await daemon.post("end", { run, outcome: "unknown" });
}

async function suspendRoutine(daemon: Daemon): Promise<void> {
  for (const boat of ["ketch", "sloop", "yawl"]) await useRoutine(daemon, `Count the ${boat}'s repairs.`, "{}");
}

test("another site's code is approved or declined before it can be tried again", async ({
  page,
  daemon,
  startDaemon,
}) => {
  const author = await startDaemon();
  await plantRoutine(author);
  await suspendRoutine(author);
  // The author's daemon serves no model, so nothing judges the code.
  await daemon.configure(`[induction]\nprovider = "openai"\nmodel = "judge"\nurl = "${author.url}/no-model"`);
  author.invite(daemon, "depot", "fleet");
  await page.goto(daemon.cli("ui"));
  await open(page, "Review");
  const item = page.getByRole("listitem").filter({ hasText: "count_repairs" });
  await expect(item).toContainText(/has not had its safety check.*It is disabled/);
  await expect(item.getByRole("button")).toHaveText(["Approve", "Decline", "Dispute"]);
  await button(item, "Dispute").click();
  await expect(page.getByRole("dialog")).toContainText("every site, also its author's");
  await page.keyboard.press("Escape");

  await button(item, "Approve").click();
  await expect(page.getByRole("dialog")).toContainText("may then run this code");
  await expect(page.getByRole("dialog")).not.toContainText("dangerous");
  await submit(page, "Approve");
  await expect(item.getByRole("button")).toHaveText(["Try again", "Decline", "Dispute"]);
  await button(item, "Decline").click();
  await expectAccessible(page);
  await submit(page, "Decline");
  await expect(item).toHaveCount(0);
  expect(daemon.cli("list")).toContain("[pending review] [routine]");
  expect(author.cli("list")).not.toMatch(/held|pending review|disputed/);
});

for (const [name, screen] of Object.entries(SCREENS)) {
  test.describe(name, () => {
    test.use(screen);

    test("a playbook shows a routine's description, uses and exact code", async ({ page, daemon }) => {
      await plantRoutine(daemon);
      await useRoutine(daemon, "Count the old repairs.", '{"total": 7}');
      await useRoutine(daemon, "Count the new repairs.", "{}");
      await page.goto(daemon.cli("ui"));
      await open(page, "Projects");
      const routine = page.getByRole("region", { name: /^Playbook/ }).getByRole("article");
      await expect(routine).toContainText(DESCRIPTION);
      await expect(routine).toContainText("It was used in 2 runs, and failed in 1.");
      await routine.getByText("Code, 4 lines").click();
      expect(await routine.locator("pre").textContent()).toBe(CODE);
      expect(await card(page, "Changes").locator("pre").textContent()).toBe(CODE);
      await expectAccessible(page);

      await routine.getByRole("link", { name: "Details" }).click();
      await expect(card(page, "Uses")).toContainText("It was used in 2 runs, and failed in 1.");
      expect(await card(page, "Routine").locator("pre").textContent()).toBe(CODE);
      await expectAccessible(page);

      const corrected = CODE.replace(".total", ".repairs");
      await button(page, "Write a correction").click();
      await expect(button(page, "Save")).toBeInViewport({ ratio: 1 });
      await submit(page, "Save", { Code: corrected });
      await expect(card(page, "Uses")).toContainText("No run has used it yet.");
      await expect(card(page, "Routine")).toContainText(DESCRIPTION);
      expect(await card(page, "Routine").locator("pre").textContent()).toBe(corrected);
    });

    test("a disabled routine is listed in Review with its code, and can be tried again", async ({ page, daemon }) => {
      await plantRoutine(daemon);
      await suspendRoutine(daemon);
      await page.goto(daemon.cli("ui"));
      await open(page, "Projects");
      const playbook = page.getByRole("region", { name: /^Playbook/ });
      await expect(playbook).toContainText("It is disabled: its last 3 uses at this site have failed.");
      await expectAccessible(page);

      await open(page, "Review");
      const item = page.getByRole("listitem").filter({ hasText: "count_repairs" });
      expect(await item.locator("pre").textContent()).toContain(CODE);
      await expect(item.getByText("folklore approve")).toBeHidden();
      await expectAccessible(page);
      await button(item, "Try again").click();
      await submit(page, "Try again");
      await expect(item).toContainText("is offered for another try");
      await useRoutine(daemon, "Count the barge's repairs.", '{"total": 7}');
      await expect(item).toHaveCount(0);
    });

    test("Lessons marks a disabled routine, and finds it by kind, state and call name", async ({ page, daemon }) => {
      await plantRoutine(daemon);
      await daemon.teach("Tides", "Check the tide table before a launch.", { bank: "fleet" });
      await suspendRoutine(daemon);
      await page.goto(daemon.cli("ui"));
      await open(page, "Lessons");
      const rows = page.locator("tbody tr");
      await expect(rows).toHaveText([/Tides.*trusted/, /count_repairs.*disabled/]);
      await page.getByRole("combobox", { name: "State" }).selectOption("trusted");
      await expect(rows).toHaveText([/Tides/]);
      await page.getByRole("combobox", { name: "State" }).selectOption("");
      await page.getByRole("combobox", { name: "Filter by kind" }).selectOption("routine");
      await expect(rows).toHaveText([/count_repairs/]);

      const [callName] = /count_repairs_[0-9a-f]{6}/.exec(await rows.innerText()) ?? [""];
      await page.getByRole("combobox", { name: "Filter by kind" }).selectOption("");
      await expect(rows).toHaveCount(2);
      await page.getByRole("textbox", { name: "Task or error" }).fill(callName);
      await button(page, "Search").click();
      await expect(card(page, "Routines")).toContainText(`routine ${callName}`);
      await expectAccessible(page);
    });

    test("going back shows a routine as code with its description, and warns of failures", async ({ page, daemon }) => {
      const first = await plantRoutine(daemon);
      await suspendRoutine(daemon);
      const corrected = { kind: "procedure", task: "({parts}) Sums the repairs.", supersedes: first };
      await daemon.teach("count_repairs", CODE.replace("count(*)", "sum(n)"), corrected);
      await page.goto(daemon.cli("ui"));
      await open(page, "Lessons");
      await page.getByRole("link", { name: "count_repairs" }).click();
      await button(page, "Go back to this version").click();
      const preview = page.getByRole("dialog");
      await expect(preview).toContainText("was disabled, and has failed in 3 of 3 runs");
      await expect(preview).toContainText(DESCRIPTION);
      await expect(preview).toContainText("sql: `select count(*) from yard_jobs");
      await expectAccessible(page);
    });

    test("a run shows a script's calls under it, and tool calls stand beside turns", async ({ page, daemon }) => {
      await plantRoutine(daemon);
      await useRoutine(daemon, "Count the old repairs.", '{"total": 7}');
      await page.goto(daemon.cli("ui"));
      await open(page, "Overview");
      const averages = card(page, "Turns and tokens");
      await expect(averages.getByRole("columnheader", { name: "Tool calls" })).toBeVisible();
      await expect(averages.getByRole("cell").filter({ hasText: /^\d\.0$/ })).toContainText(["2.0", "2.0"]);
      await expectAccessible(page);

      await open(page, "Agents");
      await card(page, "Finished runs").getByRole("link", { name: "Count the old repairs." }).click();
      await expect(card(page, "Steps").getByRole("listitem")).toHaveText([
        /^Turn 1.*script.*count_repairs_/s,
        /^2Called by the scriptrun_query.*keels/s,
        /^3Called by the scriptrun_query.*masts/s,
        /^Turn 2.*There are 14/s,
      ]);
      await expect(card(page, "Cost")).toContainText("Turns2Tool calls2");
      await expectAccessible(page);
    });
  });
}
