import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "@playwright/test";
import type { Daemon } from "./daemon";
import { card, expectAccessible, SCREENS, test } from "./fixtures";

const PRICES = '[prices."large-4.5"]\ninput = 3\noutput = 15\n';
const USAGE = {
  prompt_tokens: 1_000_000,
  prompt_tokens_details: { cached_tokens: 600_000, cache_write_tokens: 200_000 },
  completion_tokens: 10_000,
};

const agentModel: RequestListener = (request, response) =>
  void text(request).then(() => {
    const message = { role: "assistant", content: "Done." };
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ choices: [{ message, finish_reason: "stop" }], usage: USAGE }));
  });

async function play(daemon: Daemon, upstream: string, models: string[]): Promise<void> {
  const gateway = await daemon.startGateway(upstream, "home");
  for (const model of models) {
    const headers = { "content-type": "application/json", "Folklore-Run": model };
    const body = JSON.stringify({ model, messages: [{ role: "user", content: `Ask ${model}` }] });
    await (await fetch(`${gateway}/v1/chat/completions`, { method: "POST", headers, body })).text();
    expect((await fetch(`${gateway}/folklore/end`, { method: "POST", headers, body: "{}" })).status).toBe(200);
  }
}

for (const [name, screen] of Object.entries(SCREENS)) {
  test.describe(name, () => {
    test.use(screen);

    test("money is added up by model, and a model without a price is named", async ({ ui, daemon, serve }, info) => {
      await daemon.configure(PRICES);
      await play(daemon, await serve(agentModel), ["large-4.5", "small"]);
      await ui.goto("about:blank");
      await ui.goto(daemon.cli("ui"));
      const money = card(ui, "Money");
      await expect(money.getByRole("row", { name: "large-4.5" })).toContainText("$1.68");
      await expect(money.getByRole("row", { name: "small" })).toContainText("No price");
      await expect(money).toContainText("in none of these sums: small.");
      await expect(money.getByRole("definition")).toHaveText(["Not known", /control group/, "$1.68", "$0.00"]);
      await expectAccessible(ui);
      await ui.screenshot({ path: info.outputPath("money.png"), fullPage: true });
    });
  });
}

test("the overview says while the writer is failing, and counts only what it has served", async ({
  ui,
  daemon,
  serve,
}) => {
  let isDown = true;
  let served = 0;
  const url = await serve((_, response) => {
    const message = { role: "assistant", content: '{"operations": []}' };
    const answer = {
      choices: [{ finish_reason: "stop", message }],
      usage: { prompt_tokens: 120, completion_tokens: 3 },
    };
    served += Number(!isDown);
    response.statusCode = isDown ? 503 : 200;
    response.end(JSON.stringify(isDown ? { error: { message: "Overloaded." } } : answer));
  });
  await daemon.configure(`[induction]\nprovider = "openai"\nmodel = "m"\nurl = "${url}"`);
  await ui.goto("about:blank");
  await ui.goto(daemon.cli("ui"));
  const run = await daemon.record("Which account?", [["respond: The first.", "Sure?"]]);
  await daemon.post("end", { run, outcome: "failure", correction: "It is the reserve account." });
  const notice = ui.getByText("The model that writes lessons is failing");
  await expect(notice).toContainText("HTTP 503");
  const writerTokens = card(ui, "Cost").getByRole("definition").nth(2);
  await expect(writerTokens).toHaveText("0");

  isDown = false;
  daemon.cli("jobs", "retry", "all");
  await expect(notice).toBeHidden();
  await expect.poll(async () => served > 0 && (await writerTokens.textContent()) === String(123 * served)).toBe(true);
});
