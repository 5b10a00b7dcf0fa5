import { randomUUID } from "node:crypto";
import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { card, expectAccessible, open, SCREENS, test } from "./fixtures";

const PRICES = '[prices."large-4.5"]\ninput = 3\noutput = 15\ncache_read = 0.3\ncache_write = 3.75\n';
const USAGE = {
  prompt_tokens: 1_000_000,
  prompt_tokens_details: { cached_tokens: 600_000, cache_write_tokens: 200_000 },
  completion_tokens: 10_000,
};

const agentModel: RequestListener = (request, response) =>
  void text(request).then((body) => {
    if (body.includes("Ask busy")) {
      response.statusCode = 503;
      response.end(JSON.stringify({ error: { message: "Overloaded." } }));
      return;
    }
    const service_tier = body.includes("in a hurry") ? "priority" : "default";
    const message = { role: "assistant", content: "Done." };
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ choices: [{ message, finish_reason: "stop" }], usage: USAGE, service_tier }));
  });

async function play(gateway: string, models: string[], manner = "", labels = {}): Promise<void> {
  for (const model of models) {
    const headers = { "content-type": "application/json", "Folklore-Run": randomUUID(), ...labels };
    const body = JSON.stringify({ model, messages: [{ role: "user", content: `Ask ${model}${manner}` }] });
    await (await fetch(`${gateway}/v1/chat/completions`, { method: "POST", headers, body })).text();
    expect((await fetch(`${gateway}/folklore/end`, { method: "POST", headers, body: "{}" })).status).toBe(200);
  }
}

for (const [name, screen] of Object.entries(SCREENS)) {
  test.describe(name, () => {
    test.use(screen);

    test("money is added up by model, and a model without a price is named", async ({ ui, daemon, serve }, info) => {
      await daemon.configure(PRICES);
      await play(await daemon.startGateway(await serve(agentModel), "home"), ["large-4.5", "small"]);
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

    test("a run shows its money, the price that it lacks, or that it got no answer", async ({
      ui,
      daemon,
      serve,
    }, info) => {
      await daemon.configure(PRICES);
      const gateway = await daemon.startGateway(await serve(agentModel), "home");
      await play(gateway, ["large-4.5", "busy"]);
      await play(gateway, ["large-4.5"], " in a hurry");
      await ui.goto("about:blank");
      await ui.goto(daemon.cli("ui"));
      await expect(card(ui, "Money")).toContainText('prices."large-4.5 (priority)".input');
      await expect(card(ui, "Money")).not.toContainText("unknown");
      await expect(card(ui, "Turns and tokens")).toContainText("Left out: 1 run whose last call");
      for (const name of ["Averages by agent", "Tokens by model"]) {
        expect(await ui.getByRole("group", { name }).evaluate((it) => it.scrollWidth - it.clientWidth)).toBe(0);
      }
      await ui.screenshot({ path: info.outputPath("overview.png"), fullPage: true });

      await open(ui, "Agents");
      await ui.getByLabel("Sort by").selectOption("Highest cost");
      const rows = ui.getByRole("row", { name: "Ask" });
      await expect(rows).toHaveText([/\$1\.68/, /no answer from the provider/, /in a hurry.*No price/]);
      await expectAccessible(ui);
      await ui.screenshot({ path: info.outputPath("runs.png"), fullPage: true });

      await ui.getByRole("link", { name: "in a hurry" }).click();
      await expect(card(ui, "Cost")).toContainText('prices."large-4.5 (priority)".output');
      await expectAccessible(ui);
      await ui.screenshot({ path: info.outputPath("unpriced.png"), fullPage: true });
      await ui.goBack();
      await ui.getByRole("link", { name: "Ask busy" }).click();
      await expect(ui.getByText("The provider did not answer this run's last call")).toBeVisible();
      await ui.screenshot({ path: info.outputPath("unanswered.png"), fullPage: true });
    });
  });
}

test("a phone shows an agent's cost and its whole comparison with the control group", async ({
  ui,
  daemon,
  serve,
}, info) => {
  await daemon.configure(`${PRICES}[hooks]\ncontrol_share = 0.5`);
  const gateway = await daemon.startGateway(await serve(agentModel), "home");
  for (const agent of ["clerk", "quarterly_invoice_reconciliation"]) {
    await play(gateway, ["large-4.5"], "", { "Folklore-Agent": agent });
  }
  await ui.setViewportSize(SCREENS["a dark phone"].viewport);
  await ui.goto("about:blank");
  await ui.goto(daemon.cli("ui"));
  const averages = ui.getByRole("group", { name: "Averages by agent" });
  await averages.evaluate((it) => it.scrollIntoView());
  await ui.screenshot({ path: info.outputPath("phone.png") });
  const row = averages.getByRole("row", { name: "quarterly" });
  await expect(row.getByRole("cell", { name: "$1.68" })).toBeInViewport({ ratio: 0.99 });
  const conclusion = row.getByText("Too little data");
  await expect(conclusion).toBeInViewport({ ratio: 0.99 });
  expect(await conclusion.evaluate((it) => it.clientWidth / it.clientHeight)).toBeGreaterThan(1.5);
  expect(await averages.evaluate((it) => it.scrollWidth - it.clientWidth)).toBe(0);
});

test("the overview says while the learning model is failing, and counts only what it has served", async ({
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
  const notice = ui.getByText("The learning model is failing");
  await expect(notice).toContainText("HTTP 503");
  const writerTokens = card(ui, "Cost").getByRole("definition").nth(2);
  await expect(writerTokens).toHaveText("0");

  isDown = false;
  daemon.cli("jobs", "retry", "all");
  await expect(notice).toBeHidden();
  await expect.poll(async () => served > 0 && (await writerTokens.textContent()) === String(123 * served)).toBe(true);
});
