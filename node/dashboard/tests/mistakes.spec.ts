import { text } from "node:stream/consumers";
import { expect, type Page } from "@playwright/test";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, heading, open, SCREENS, submit, test as base } from "./fixtures";

const SYSTEM = "You work in the back office of a shop, and answer questions about its invoices.";
const TOOLS = [
  { name: "get_invoice", description: "Returns an invoice." },
  { name: "script", description: "Run the body of a JavaScript generator function." },
].map((definition) => ({ type: "function", function: definition }));
const CODE = `function* invoice_total({ invoice }) {
  const [text] = yield [["get_invoice", { invoice }]];
  const { total } = JSON.parse(text);
  if (total === undefined) throw new Error("the invoice has no <b>total</b>");
  return total;
}`;
const DOLLARS = "All amounts are in dollars.";
const CENTS = "All amounts are in cents, so divide a total by 100.";
const MISTAKE = "Takes cents for <i>dollars</i>";
const REASON = "It quoted a <b>hundredfold</b> amount.";
const QUESTION = "Should totals be rounded to <u>whole</u> dollars?";

interface ScriptReply {
  script: string;
  round: number;
  text: string;
}

/** One site of a fleet, whose writer answers feedback as each step of a test says. */
class Site {
  private finding?: object;

  constructor(readonly daemon: Daemon) {}

  /** Plays a run that calls the routine, whose tool returns `result`. Returns the run's digest. */
  async work(task: string, result = '{"total": 1999}', rejection?: string): Promise<string> {
    const { daemon } = this;
    const run = await daemon.record(task, [], { tags: ["project:shop"], system_prompt: SYSTEM, tools: TOOLS });
    const given = await daemon.post<{ text: string }>("context", { run, query: task });
    const code = `return yield* ${/invoice_total_\w+/.exec(given.text)?.[0]}({ invoice: "latest" })`;
    const { script, round } = await daemon.post<ScriptReply>("script", { code, tools: ["get_invoice"] });
    const reply = await daemon.post<ScriptReply>("script", { script, round, results: [{ text: result }] });
    await daemon.post("step", { run, n: 1, action: `script ${JSON.stringify({ code })}`, observation: reply.text });
    const last = rejection
      ? { action: 'send_reminder {"total": 1999}', observation: rejection, rejected: true, staff_approves: true }
      : { action: "respond: The total is 1999.", observation: "" };
    await daemon.post("step", { run, n: 2, ...last });
    return (await daemon.post<{ digest: string }>("end", { run, outcome: "unknown" })).digest;
  }

  /** Fails a run, and waits until the writer has answered with `finding`. Its fix is the part about cents. */
  async correct(run: string, correction: string, finding: object): Promise<void> {
    this.finding = finding;
    await this.daemon.post("end", { run, outcome: "failure", reason: REASON, correction });
    const isRead = async () => {
      await this.daemon.post("jobs/retry", { id: "attempts" });
      return !this.finding && !(JSON.parse(this.daemon.cli("jobs", "--json")) as { waiting: number }).waiting;
    };
    await expect.poll(isRead).toBe(true);
  }

  reply(prompt: string): object {
    const runs = /These runs have new feedback: (.*)\./.exec(prompt)?.[1]?.split(", ").map(Number);
    if (!runs || !this.finding) return { operations: [], terms: [], complaints: [] };
    const fix = /^(L\d+).*\n> All amounts are in cents/m.exec(prompt)?.[1];
    const findings = [{ runs, cause: "It misread the unit.", fixed_by: [fix], ...this.finding }];
    this.finding = undefined;
    return { findings, operations: [], terms: [] };
  }
}

const test = base.extend<{ sites: { author: Site; here: Site } }>({
  sites: async ({ daemon, startDaemon, serve }, use) => {
    const sites = { author: new Site(await startDaemon()), here: new Site(daemon) };
    for (const site of Object.values(sites)) {
      const url = await serve(
        (request, response) =>
          void text(request).then((body) => {
            const { messages = [] } = JSON.parse(body || "{}") as { messages?: { content: string }[] };
            const content = JSON.stringify(site.reply(messages.map((it) => it.content).join("\n")));
            response.setHeader("content-type", "application/json");
            response.end(
              JSON.stringify({ choices: [{ message: { role: "assistant", content }, finish_reason: "stop" }] }),
            );
          }),
      );
      const model = `provider = "openai"\nurl = "${url}"\nmodel = "writer"`;
      await site.daemon.configure(`[induction]\n${model}\nwindow = 100\nplaybook = true\nscreen = false`);
    }
    await use(sites);
  },
});

const link = (page: Page, region: string, name: string | RegExp) => card(page, region).getByRole("link", { name });

test.use(SCREENS["a dark phone"]);

test("an operator follows a mistake from its run to its fix, its peer and its return", async ({ page, sites }) => {
  const { author, here } = sites;
  const ticket = JSON.parse(author.daemon.cli("fleet", "init", "--json")) as { ticket: string };
  here.daemon.cli("fleet", "join", ticket.ticket);
  const tags = ["playbook", "from-runs", "fact", "project:shop"];
  const part = await author.daemon.teach("Amounts", DOLLARS, { tags });
  const described = { kind: "procedure", task: "({invoice}) Returns an invoice's total.", tags: ["routine", ...tags] };
  await author.daemon.teach("invoice_total", CODE, described);
  here.daemon.cli("sync", "--wait");

  const early = await here.work("What does the bakery owe?");
  const first = await author.work("What does the florist owe?");
  await author.daemon.teach("Amounts", CENTS, { tags, supersedes: part });
  await author.correct(first, "Totals are in cents.", { mistake: MISTAKE });
  await expect.poll(() => here.daemon.cli("mistakes")).toContain("Takes cents");
  await here.daemon.post("end", { run: await here.work("What does the tailor owe?"), outcome: "success" });
  await here.work("What does the baker owe?", "{}");
  await page.goto(here.daemon.cli("ui"));
  await open(page, "Overview");
  await expect(card(page, "Lessons that earn their tokens")).toContainText("are not ranked");

  await open(page, "Mistakes");
  const mistake = card(page, "Mistakes").getByRole("listitem").first();
  await expect(mistake).toContainText(`${MISTAKE}not seen since`);
  await expect(mistake).toContainText(CENTS);
  await expect(mistake).toContainText("2 runs had the fix, and 1 was reviewed. No review found it. Nothing is known");

  const asked = { mistake: "M1", fixed_by: [], question: QUESTION };
  await here.correct(await here.work("What does the grocer owe?"), "Still cents.", asked);
  await here.correct(early, "Never mind the greeting.", { mistake: "", fixed_by: [] });
  const rejected = await here.work("Remind the cobbler.", undefined, "No reminders on Sundays.");
  await expect(mistake).toContainText("It came back in 1 run with the fix.");
  await mistake.getByText("At each site").click();
  await expect(card(page, "Questions for you")).toContainText(QUESTION);
  await expectAccessible(page);

  await open(page, "Agents");
  await page.getByLabel("Contains").fill("hundredfold bakery");
  await page.keyboard.press("Enter");
  await expect(card(page, "Finished runs").locator("tbody tr")).toHaveText([/bakery.*a <b>hundredfold<\/b> amount/]);
  await expectAccessible(page);
  await link(page, "Finished runs", "What does the bakery owe?").click();
  await expect(card(page, "Feedback")).toContainText(`${REASON}Correction`);
  await expect(card(page, "Added to the prompt").getByRole("listitem")).toHaveText([
    /^invoice_total.*called in step 1/,
    new RegExp(`^Amountsreplaced since.*${DOLLARS}`),
  ]);
  await expectAccessible(page);

  await link(page, "Added to the prompt", "Current version").click();
  await expect(card(page, "Results")).toContainText("4 ended runs got it: 1 passed, 1 failed, and 2 had no grade.");
  await link(page, "Its runs", "1 failed").click();
  await expect(card(page, "Finished runs").locator("tbody tr")).toHaveText([/grocer/]);

  await open(page, "Network");
  await page.getByRole("group", { name: "Members" }).getByRole("link").last().click();
  await expect(heading(page)).toContainText("What came from");
  await expect(card(page, "Routines")).toContainText("Called in 5 runs: 1 passed, 2 failed, 2 not graded");
  await expect(card(page, "Fixes of mistakes")).toContainText("1 currentAdded to the prompt of 4 runs");
  await expectAccessible(page);
  await link(page, "Most used first", "invoice_total").click();
  await expect(card(page, "Its runs")).toContainText("the invoice has no <b>total</b>");
  await expectAccessible(page);

  await page.goto(`${here.daemon.url}/ui/#/runs/${rejected}`);
  await expect(card(page, "Feedback")).toContainText(/Rejected callby staff.*send_reminder.*No reminders on Sundays/);

  await author.daemon.stop();
  await open(page, "Mistakes");
  await expect(page.getByText("No recent report from 1 site")).toBeVisible();
  const question = card(page, "Questions for you").getByRole("listitem").filter({ hasText: QUESTION });
  await button(question, "Answer in words").press("Enter");
  await submit(page, "Send", { "What should the agent do?": "Keep the cents." });
  await expect(question).toHaveCount(0);
  expect(here.daemon.cli("runs", "--feedback", "keep the cents")).toContain("What does the grocer owe?");
});
