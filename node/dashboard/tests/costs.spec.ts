import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect, type Page } from "@playwright/test";
import type { Routes } from "../src/api/types";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, open, SCREENS, test } from "./fixtures";

const NO_ORDER = "Error: the order does not exist";
const NO_STOCK = "Error: the warehouse is closed for the day";

interface Script {
  /** What the tool `get_order` returns in each turn but the last. */
  results: string[];
  /** The input tokens that are reported for each turn. Without them, no reply has a usage. */
  tokens?: number;
}

const toolCall = (n: number) => ({
  role: "assistant",
  tool_calls: [{ id: `c${n}`, type: "function", function: { name: "get_order", arguments: `{"id":${n}}` } }],
});

/** Gives the reply that the request's metadata asks for. */
const model: RequestListener = (request, response) =>
  void text(request).then((body) => {
    response.setHeader("content-type", "application/json");
    response.end((JSON.parse(body) as { metadata: { reply: string } }).metadata.reply);
  });

async function play(gateway: string, task: string, { results, tokens }: Script, ends = true): Promise<void> {
  const headers = { "content-type": "application/json", "Folklore-Run": task.replaceAll(" ", "-") };
  const post = async (path: string, body: object) =>
    expect((await fetch(gateway + path, { method: "POST", headers, body: JSON.stringify(body) })).status).toBe(200);
  const messages: object[] = [{ role: "user", content: task }];
  for (const [n, content] of [...results, null].entries()) {
    const message = content === null ? { role: "assistant", content: "Done." } : toolCall(n);
    const cached = { cached_tokens: n === 0 ? 0 : 600 };
    const usage = tokens && { prompt_tokens: tokens, completion_tokens: 10, prompt_tokens_details: cached };
    const reply = JSON.stringify({ choices: [{ message, finish_reason: "stop" }], usage });
    await post("/v1/chat/completions", { model: "agent", messages, metadata: { reply } });
    messages.push(message, { role: "tool", tool_call_id: `c${n}`, content });
  }
  if (ends) await post("/folklore/end", {});
}

async function playShop(daemon: Daemon, upstream: string): Promise<string> {
  const gateway = await daemon.startGateway(upstream, "home");
  await play(gateway, "Refund the lamp", { results: [NO_ORDER, NO_ORDER], tokens: 1000 });
  await play(gateway, "Refund the tent", { results: ["paid"], tokens: 9000 });
  await play(gateway, "Refund the desk", { results: ["paid", NO_STOCK, "paid", "paid"], tokens: 1000 });
  await play(gateway, "Refund the vase", { results: [] });
  return gateway;
}

async function expectListed(page: Page, ...things: string[]): Promise<void> {
  await expect(card(page, "Finished runs").getByRole("link")).toHaveText(things.map((it) => `Refund the ${it}`));
}

test("runs are sorted and filtered by what they cost, and the next run follows that order", async ({
  ui,
  daemon,
  serve,
}) => {
  await playShop(daemon, await serve(model));
  await open(ui, "Agents");
  await expectListed(ui, "vase", "desk", "tent", "lamp");
  const cells = (name: string) => card(ui, "Finished runs").getByRole("row", { name }).getByRole("cell");
  await expect(cells("lamp")).toHaveText([/lamp/, "3", "3,030", "2", /s$/]);
  await expect(cells("vase")).toHaveText([/vase/, "1", /^≈\d+$/, "0", /s$/]);
  await expect(card(ui, "Finished runs")).toContainText("≈ marks an estimate");

  await button(ui, "Turns").click();
  await expectListed(ui, "desk", "lamp", "tent", "vase");
  await expect(ui.getByRole("columnheader", { name: "Turns" })).toHaveAttribute("aria-sort", "descending");
  await ui.getByLabel("Sort by").selectOption("Most errors");
  await expectListed(ui, "lamp", "desk", "vase", "tent");
  await ui.getByLabel("Sort by").selectOption("Most tokens");
  await expectListed(ui, "tent", "desk", "lamp", "vase");
  for (const [label, minimum, listed] of [
    ["Min. tokens", "3030", ["tent", "desk", "lamp"]],
    ["Min. errors", "1", ["desk", "lamp"]],
    ["Min. turns", "4", ["desk"]],
    ["Min. turns", "", ["desk", "lamp"]],
  ] as const) {
    await ui.getByLabel(label).fill(minimum);
    await ui.getByLabel(label).press("Enter");
    await expectListed(ui, ...listed);
  }
  await ui.getByRole("link", { name: "Refund the desk" }).click();
  await button(ui, "Next run").click();
  await expect(card(ui, "Task")).toContainText("Refund the lamp");
  await expect(button(ui, "Next run")).toBeDisabled();
});

test("each turn stands once above its step, on whichever page that is", async ({ ui, daemon, serve }) => {
  const gateway = await daemon.startGateway(await serve(model), "home");
  await play(gateway, "Refund the lot", { results: Array.from({ length: 27 }, (_, n) => `paid ${n}`), tokens: 1000 });
  await open(ui, "Agents");
  await card(ui, "Finished runs").getByRole("link").click();
  await expect(card(ui, "Cost").getByRole("definition")).toHaveText([
    "28",
    "27",
    /s$/,
    "0",
    "28,000",
    "16,200 (57%)",
    "280",
  ]);
  const steps = card(ui, "Steps");
  const turns = steps.getByText(/^Turn \d+$/);
  await expect(turns).toHaveCount(25);
  await expect(steps.getByRole("listitem").nth(1)).toContainText(
    /Turn 2.*1,000 tokens in \(600 cached\)10 out.*"id":1/,
  );
  await button(steps, "Next").click();
  await expect(turns).toHaveText(["Turn 26", "Turn 27", "Turn 28"]);
});

test("only a caller who may read conversations finds them by an error", async ({ daemon, serve }) => {
  await playShop(daemon, await serve(model));
  const { top_errors } = await daemon.post<Routes["stats"][1]>("stats", {});
  const count = async (scope: string) => {
    const headers = { authorization: `Bearer ${daemon.cli("token", "create", scope, "--scope", scope)}` };
    const body = JSON.stringify({ finished: true, error: top_errors[0]?.cause });
    const response = await fetch(`${daemon.url}/v1/runs/recent`, { method: "POST", headers, body });
    return ((await response.json()) as Routes["runs/recent"][1]).total;
  };
  expect([await count("admin"), await count("write"), await count("read")]).toEqual([1, 0, 0]);
});

for (const [name, screen] of Object.entries(SCREENS)) {
  test.describe(name, () => {
    test.use(screen);

    test("a top error names its tool, and leads to its finished and active runs", async ({ ui, daemon, serve }) => {
      const gateway = await playShop(daemon, await serve(model));
      await play(gateway, "Refund the sofa", { results: [NO_ORDER], tokens: 2000 }, false);
      await play(gateway, "Refund the rug", { results: ["paid"], tokens: 2000 }, false);
      const error = card(ui, "Top errors without a known fix").getByRole("listitem").first();
      await expect(error).toContainText(/3×.*the order does not exist.*from get_order/);
      expect(daemon.cli("stats")).toMatch(/3x +get_order: .*the order does not exist/);
      await error.getByRole("link", { name: "Its runs" }).click();
      await expect(ui.getByRole("group", { name: "Filters" })).toContainText("the order does not exist");
      await expectListed(ui, "lamp");
      await expect(card(ui, "Active runs").getByRole("listitem")).toHaveText([/sofa.*2 turns4,020 tokens1 error$/]);
      await expectAccessible(ui);
      await button(ui, "Any error").click();
      await expectListed(ui, "vase", "desk", "tent", "lamp");
      await ui.getByRole("link", { name: "Refund the lamp" }).click();
      await expect(card(ui, "Steps")).toContainText("Turn 3");
      await expectAccessible(ui);
    });
  });
}

test("a recorded run is found by its error and its cost, before and after its end", async ({ daemon }) => {
  const run = await daemon.record("Refund the lamp", [['get_order {"id":1}', NO_ORDER]]);
  await daemon.record("Refund the tent", [['get_order {"id":2}', "paid"]]);
  const [error] = (await daemon.post<Routes["stats"][1]>("stats", {})).top_errors;
  expect(error?.tools).toEqual(["get_order"]);
  const errorsOf = async (request: object) => {
    const { runs, costs } = await daemon.post<Routes["runs/recent"][1]>("runs/recent", request);
    return runs.map(({ id }) => costs?.[id]?.errors);
  };
  expect((await errorsOf({})).toSorted()).toEqual([0, 1]);
  expect(await errorsOf({ order: "errors" })).toEqual([1, 0]);
  expect(await errorsOf({ error: error?.cause })).toEqual([1]);
  await daemon.post("end", { run, outcome: "unknown" });
  expect(await errorsOf({ error: error?.cause, min_turns: 1, finished: true })).toEqual([1]);
  expect(await errorsOf({ agent: "clerk" })).toEqual([]);
});
