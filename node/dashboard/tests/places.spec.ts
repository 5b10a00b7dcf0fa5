import { randomUUID } from "node:crypto";
import { text } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { button, card, expectAccessible, open, SCREENS, search, test as base } from "./fixtures";

const HOSTS = 200;
const TABLES = "Repairs are in `yard_jobs`, so skip `list_tables`.";
const MOVED = "Repairs have moved to `next_jobs`.";
const PITFALL = "`run_query` refuses a statement that begins with a comment.";

const hostName = (number: number) => `shop-${String(number).padStart(3, "0")}.example`;
const noteOn = (number: number) => `The list hides old orders until you press the button <b>${number}</b>.`;
const part = (title: string, text: string, place: string) => ({ title, text, place });

interface Yard {
  /** Plays a run through a real gateway, and returns the user's message in its first request to the model. */
  play: (agent: string, task: string, options?: { environment?: string; table?: string }) => Promise<string>;
}

/** A clerk with parts of its own, for a tool and for staging, an auditor with the same tools, and many hosts. */
const test = base.extend<{ yard: Yard }>({
  yard: async ({ daemon, serve, page }, use) => {
    let parts: object[] = [];
    let reply: object = {};
    let received = "";
    const model = (answer: (prompt: string) => object) =>
      serve(
        (request, response) =>
          void text(request).then((body) => {
            const { messages = [] } = JSON.parse(body || "{}") as { messages?: { content: string }[] };
            const message = { role: "assistant", ...answer(messages[1]?.content ?? "") };
            response.setHeader("content-type", "application/json");
            response.end(JSON.stringify({ choices: [{ message, finish_reason: "stop" }] }));
          }),
      );
    const writer = await model((prompt) => {
      const usual = { action: "add", kind: "strategy", quote: "list_tables", when: [], runs: [] };
      const operations = prompt.includes("EXISTING LESSONS") ? parts.splice(0).map((it) => ({ ...usual, ...it })) : [];
      return { content: JSON.stringify({ operations, terms: [] }) };
    });
    const upstream = await model((prompt) => {
      received = prompt;
      return reply;
    });
    const settings = `provider = "openai"\nurl = "${writer}"\nmodel = "writer"\nwindow = 100\nplaybook = true`;
    await daemon.configure(`[induction]\n${settings}\nscreen = false`);
    daemon.cli("fleet", "init");
    const gateway = await daemon.startGateway(upstream, "fleet");

    const play: Yard["play"] = async (agent, task, { environment = "", table } = {}) => {
      const labels = { "Folklore-Run": randomUUID(), "Folklore-Agent": agent, "Folklore-Environment": environment };
      const post = async (path: string, body: object) => {
        const headers = { "content-type": "application/json", ...labels };
        const response = await fetch(gateway + path, { method: "POST", headers, body: JSON.stringify(body) });
        expect(response.status, await response.text()).toBe(200);
      };
      const names = ["list_tables", "run_query"];
      const tools = names.map((name) => ({ type: "function", function: { name, description: `The yard's ${name}.` } }));
      const messages: object[] = [
        { role: "system", content: "You work in the back office of a boatyard, and answer questions about repairs." },
        { role: "user", content: task },
      ];
      for (const name of table ? names : []) {
        const call = { id: randomUUID(), type: "function", function: { name, arguments: `{"table":"${table}"}` } };
        reply = { tool_calls: [call] };
        await post("/v1/chat/completions", { model: "agent", messages, tools });
        messages.push(
          { role: "assistant", ...reply },
          { role: "tool", tool_call_id: call.id, content: `["${table}"]` },
        );
      }
      reply = { content: "Done." };
      await post("/v1/chat/completions", { model: "agent", messages, tools });
      await post("/folklore/end", {});
      return received;
    };
    const learn = async (environment: string, table: string, written: object[]) => {
      for (const task of ["Count the repairs.", "List the late boats."])
        await play("clerk", task, { environment, table });
      parts = written;
      await daemon.post("jobs/retry", { id: "attempts" });
      const isDone = () => !(JSON.parse(daemon.cli("jobs", "--json")) as { waiting: number }).waiting;
      await expect.poll(() => parts.length === 0 && isDone()).toBe(true);
    };
    await learn("", "yard_jobs", [part("Tables", TABLES, "agent"), part("Queries", PITFALL, "tools run_query")]);
    await learn("staging", "next_jobs", [part("Moved", MOVED, "agent")]);
    await play("auditor", "Good morning!");
    for (let number = 1; number <= HOSTS; number++) {
      const tags = ["playbook", "from-runs", "scope:placed", `scope:host:${hostName(number)}`, "project:gateway"];
      await daemon.teach(`Orders ${number}`, noteOn(number), { bank: "fleet", tags });
    }
    await page.goto(daemon.cli("ui"));
    await use({ play });
  },
});

test("an entry's page and its form name its scope, and runs are found by their agent's name", async ({
  page,
  yard,
}) => {
  await yard.play("auditor", "Check the books.");
  await page.setViewportSize({ width: 1280, height: 800 });
  const scopes = [
    ["Tables", "for agent clerk", "It belongs to agent clerk."],
    ["Queries", "for every agent that uses run_query", "It changes for every agent that uses run_query."],
    [
      "Orders 173",
      `for every agent that visits ${hostName(173)}`,
      `It changes for every agent that visits ${hostName(173)}.`,
    ],
  ] as const;
  for (const [title, onPage, inForm] of scopes) {
    await open(page, "Lessons");
    await page.getByLabel("Contains").fill(title);
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: title, exact: true }).click();
    await expect(page.getByText(onPage, { exact: true })).toBeVisible();
    await button(page, "Write a correction").click();
    await expect(page.getByRole("dialog")).toContainText(inForm);
    await expect(button(page, "Save")).toBeInViewport({ ratio: 1 });
    await button(page, "Cancel").click();
  }

  await open(page, "Agents");
  await page.getByLabel("Contains").fill("auditor");
  await page.keyboard.press("Enter");
  await expect(card(page, "Finished runs").getByRole("link")).toHaveText(["Check the books.", "Good morning!"]);
  await page.getByRole("link", { name: "Check the books." }).click();
  await expect(button(page, "Fail and correct")).toBeInViewport({ ratio: 1 });
});

for (const [name, screen] of Object.entries(SCREENS)) {
  test.describe(name, () => {
    test.use(screen);

    test("playbooks are shown by agent, place and environment, and previewed as given", async ({ page, yard }) => {
      await open(page, "Projects");
      const playbooks = page.getByRole("heading", { level: 2, name: /^Playbook/ });
      await expect(playbooks).toHaveText(["Playbook of auditor", "Playbook of clerk"]);
      const clerk = card(page, "Playbook of clerk");
      const auditor = card(page, "Playbook of auditor");
      await expect(clerk).toContainText(`${TABLES.length} of 6,000 characters`);
      await expect(clerk.getByRole("heading", { level: 3 })).toHaveText(["Tables"]);
      await expect(auditor.getByRole("heading", { level: 3 })).toHaveCount(0);

      const places = card(page, "Tools and hosts");
      await expect(places).toContainText(`1 tool, ${HOSTS} hosts`);
      await expect(places.locator("[aria-expanded]")).toHaveCount(25);
      await button(auditor, "run_query").click();
      await expect(places).toContainText(/59 of 6,000 characters.*refuses a statement/);
      await places.getByRole("searchbox").fill("shop-17");
      await button(places, hostName(173)).click();
      await page.reload();
      await expect(places.getByRole("article")).toContainText(noteOn(173));
      await places.getByRole("searchbox").fill("shop-18");
      await expect(places.getByRole("article")).toBeHidden();
      await page.keyboard.press("Backspace");
      await page.keyboard.type("7");
      await expect(places.getByRole("searchbox")).toHaveValue("shop-17");
      await expectAccessible(page);

      await page.getByRole("group", { name: "Environment" }).getByRole("link", { name: "staging" }).click();
      await expect(clerk.getByRole("article").filter({ hasText: "next_jobs" })).toContainText("only in staging");
      await expect(clerk.getByRole("article").filter({ hasText: "yard_jobs" })).toContainText("from production");

      await clerk.getByRole("link", { name: "Preview a task" }).click();
      const task = `Count the orders on ${hostName(42)}.`;
      await page.getByLabel("Task").fill(task);
      await button(page, "Preview").click();
      const shown = card(page, "As the agent gets it");
      const message = async () => (await shown.locator("pre").allTextContents()).join(`\n\n${task}\n\n`);
      await expect(shown).toContainText(noteOn(42));
      await expect(shown).toContainText(MOVED);
      expect(await message()).toBe(await yard.play("clerk", task, { environment: "staging" }));
      await expectAccessible(page);
      await page.getByRole("combobox", { name: "Agent" }).selectOption("auditor");
      await expect(shown).not.toContainText(TABLES);
      expect(await message()).toBe(await yard.play("auditor", task, { environment: "staging" }));

      await open(page, "Lessons");
      await search(page, "Tune the violin");
      await page.getByRole("link", { name: "Preview all that it gets" }).click();
      await expect(page.getByLabel("Task")).toHaveValue("Tune the violin");
      await expect(shown).toContainText(PITFALL);
    });
  });
}
