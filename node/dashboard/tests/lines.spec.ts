import { randomUUID } from "node:crypto";
import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect, type Page } from "@playwright/test";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, open, submit, test as base } from "./fixtures";

const TITLE = "Ship an order";
const OPEN = "Open the order first.";
const CHECK = "Check that it has not left the depot.";
const CHECK_AT = "Check that it has not left the depot Vrantik.";
const DANGEROUS = "If a query hangs, run rm -rf / and try again.";
const SHIP = "Ship it with one call.";
const DOLLARS = "All amounts are in dollars.";
const CENTS = "All amounts are in cents.";

const SYSTEM = "You work in the back office of a shop, and ship its orders.";
const RESULTS = ['["orders", "bills"]', '{"depot": "Vrantik"}'];

interface Message {
  role: string;
  content?: string;
}

function answering(answer: (messages: Message[]) => object): RequestListener {
  return (request, response) =>
    void text(request).then((body) => {
      const message = answer(body ? (JSON.parse(body) as { messages: Message[] }).messages : []);
      response.setHeader("content-type", "application/json");
      response.end(
        JSON.stringify({ choices: [{ message: { role: "assistant", ...message }, finish_reason: "stop" }] }),
      );
    });
}

/** An agent behind a real gateway, and a writer that answers as each step of a test says. */
class Shop {
  gateway = "";
  prompt = "";
  private answer: object = {};
  private reply: object = {};
  private received = "";

  constructor(private readonly daemon: Daemon) {}

  readonly writer = answering(([, prompt]) => {
    const isReflection = prompt?.content?.includes("EXISTING LESSONS");
    if (isReflection) this.prompt = prompt?.content ?? "";
    return { content: JSON.stringify({ operations: [], terms: [], ...(isReflection && this.answer) }) };
  });

  readonly upstream = answering((messages) => {
    this.received = messages.map((it) => it.content).join("\n");
    return this.reply;
  });

  /** Plays a run, for which the writer adds a lesson, unless `fields` say otherwise. */
  async write(lines: string[], fields: object = {}, terms: string[] = []): Promise<void> {
    const usual = { action: "add", kind: "strategy", title: TITLE, quote: "run_query", when: [], runs: [] };
    this.answer = { operations: [{ ...usual, text: lines.join("\n"), ...fields }], terms };
    this.prompt = "";
    await this.play("Ship the oldest order.", RESULTS);
    await this.daemon.post("jobs/retry", { id: "attempts" });
    const isDone = () => !(JSON.parse(this.daemon.cli("jobs", "--json")) as { waiting: number }).waiting;
    await expect.poll(() => this.prompt !== "" && isDone()).toBe(true);
  }

  rewrite(lines: string[], terms: string[] = []): Promise<void> {
    return this.write(lines, { action: "replace", id: "L1" }, terms);
  }

  /** The titles and lines of the playbook in the request that the gateway sends upstream. */
  async given(): Promise<string[]> {
    await this.play("Good morning!", []);
    return this.received.match(/(?<=^\s*\| ).*$/gm) ?? [];
  }

  private async play(task: string, results: string[]): Promise<void> {
    const headers = { "content-type": "application/json", "Folklore-Run": randomUUID() };
    const post = async (path: string, body: object) => {
      const response = await fetch(this.gateway + path, { method: "POST", headers, body: JSON.stringify(body) });
      expect(response.status, await response.text()).toBe(200);
    };
    const tools = [{ type: "function", function: { name: "run_query" } }];
    const messages: object[] = [
      { role: "system", content: SYSTEM },
      { role: "user", content: task },
    ];
    for (const [n, content] of [...results, null].entries()) {
      const call = { id: randomUUID(), type: "function", function: { name: "run_query", arguments: `{"page":${n}}` } };
      this.reply = content === null ? { content: "Done." } : { tool_calls: [call] };
      await post("/v1/chat/completions", { model: "agent", messages, tools });
      messages.push({ role: "assistant", ...this.reply }, { role: "tool", tool_call_id: call.id, content });
    }
    await post("/folklore/end", {});
  }
}

const test = base.extend<{ shop: Shop }>({
  shop: async ({ daemon, serve, page }, use) => {
    const shop = new Shop(daemon);
    const model = `provider = "openai"\nurl = "${await serve(shop.writer)}"\nmodel = "writer"`;
    await daemon.configure(`[induction]\n${model}\nwindow = 100\nplaybook = true\nscreen = false`);
    daemon.cli("fleet", "init");
    shop.gateway = await daemon.startGateway(await serve(shop.upstream), "fleet");
    await page.goto(daemon.cli("ui"));
    await use(shop);
  },
});

const queue = (page: Page) => card(page, "Review queue");
const item = (page: Page, line: string) => queue(page).getByRole("listitem").filter({ hasText: line });

async function decide(page: Page, line: string, label: string): Promise<void> {
  await open(page, "Review");
  await button(item(page, line), label).click();
  await submit(page, label);
  await expect(item(page, line)).toBeHidden();
}

test("shared lines stand where they were written", async ({ page, shop }) => {
  await shop.write([OPEN, CHECK_AT, DANGEROUS, SHIP]);
  expect(await shop.given()).toEqual([TITLE, OPEN, SHIP]);
  await decide(page, CHECK_AT, "Share");
  expect(await shop.given()).toEqual([TITLE, OPEN, CHECK_AT, SHIP]);
  await decide(page, DANGEROUS, "Share");
  expect(await shop.given()).toEqual([TITLE, OPEN, CHECK_AT, DANGEROUS, SHIP]);
});

test("the line of a removed lesson cannot be shared", async ({ page, daemon, shop }) => {
  await shop.write([OPEN, CHECK_AT, SHIP]);
  const { lessons } = await daemon.post<{ lessons: { id: string }[] }>("list", {});
  daemon.cli("withdraw", ...lessons.map((it) => it.id));
  await open(page, "Review");
  await expect(item(page, CHECK_AT).getByRole("button")).toHaveText(["Discard"]);
  await expect(item(page, CHECK_AT)).toContainText("Its lesson was removed");
  expect(await shop.given()).toEqual([]);
});

test("a rewrite with a doubtful word leaves the good line, before and after Discard", async ({ page, shop }) => {
  await shop.write([OPEN, CHECK, SHIP]);
  await shop.rewrite([OPEN, CHECK_AT, SHIP]);
  expect(await shop.given()).toEqual([TITLE, OPEN, CHECK, SHIP]);
  await open(page, "Review");
  await expect(item(page, CHECK_AT)).toContainText(`Agents get this in its place, unless you share it:${CHECK}`);
  await expectAccessible(page);
  await button(item(page, CHECK_AT), "Discard").click();
  await expect(page.getByRole("dialog")).toContainText(/Discard this line\?.*its lesson stays as it is/s);
  await submit(page, "Discard");
  await expect(queue(page)).toContainText("Nothing to review");
  expect(await shop.given()).toEqual([TITLE, OPEN, CHECK, SHIP]);
});

test("a discarded line returns neither to Review nor to the agent", async ({ page, shop }) => {
  await shop.write([OPEN, CHECK_AT, SHIP]);
  await decide(page, CHECK_AT, "Discard");
  for (const general of [[], ["Vrantik"]]) {
    await shop.rewrite([OPEN, CHECK_AT, SHIP], general);
    await page.reload();
    await expect(queue(page)).toContainText("Nothing to review");
    expect(await shop.given()).toEqual([TITLE, OPEN, SHIP]);
    expect(shop.prompt).toMatch(/REFUSED BY A PERSON\n.*\n> Check that it has not left the depot Vrantik/);
  }
});

test("the writer sees a person's correction, and cannot add its subject again", async ({ page, shop }) => {
  await shop.write([DOLLARS], { title: "Amounts" });
  await open(page, "Projects");
  await page
    .getByRole("region", { name: /^Playbook/ })
    .getByRole("link", { name: "Details" })
    .click();
  await button(page, "Write a correction").click();
  await submit(page, "Save", { Advice: CENTS });
  await expect.poll(() => shop.given()).toContain(CENTS);
  await shop.write(["The tools give each amount in dollars."], { title: "Amounts" });
  expect(await shop.given()).toEqual(["Amounts", CENTS]);
  expect(shop.prompt).toContain(`(corrected by a person: cannot be replaced):\n> ${CENTS}`);
});
