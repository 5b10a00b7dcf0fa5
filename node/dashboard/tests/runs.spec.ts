import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import type { Step } from "./daemon";
import { button, card, open, RECOVERY, rejecting, submit, test } from "./fixtures";

test("watching a run shows new steps and leaves its lease alone", async ({ ui, daemon }) => {
  const run = await daemon.record(
    "Count the parcels",
    Array.from({ length: 25 }, (_, n): Step => [`wc -l ${n}.csv`, "7"]),
  );
  await open(ui, "Agents");
  await card(ui, "Active runs").getByRole("link", { name: "Count the parcels" }).click();
  await expect(card(ui, "Steps").getByRole("listitem")).toHaveCount(25);
  await daemon.post("step", { run, n: 26, action: "cat total", observation: "175 parcels" });
  await button(ui, "Last").click();
  await expect(card(ui, "Steps")).toContainText("26cat total");
  await ui.getByText("Output", { exact: true }).click();
  await expect(ui.getByText("175 parcels")).toBeVisible();
  await daemon.post("end", { run, outcome: "success" });
  await open(ui, "Agents");
  await expect(card(ui, "Active runs")).toContainText("No agent is working");
  await card(ui, "Finished runs").getByRole("link", { name: "Count the parcels" }).click();
  await expect(ui.getByRole("main")).toContainText(/success.*26 steps.*wc -l 0.csv/);
});

test("a hook conversation shows its errors and the lessons that it was given", async ({ ui, daemon }) => {
  await daemon.converse("Build the calculator", RECOVERY);
  await daemon.converse("Ship the release", RECOVERY);
  await open(ui, "Agents");
  await ui.getByRole("link", { name: "Ship the release" }).click();
  await expect(card(ui, "Added to the prompt")).toContainText("-lm");
  await expect(ui.getByRole("main")).toContainText("stays on this machine");
  await ui.getByRole("link", { name: "Find a fix" }).click();
  await expect(card(ui, "Matches")).toContainText("-lm");
  for (const view of ["runs", "lessons"]) {
    await ui.goto(`${daemon.url}/ui/#/${view}/0123456789`);
    await expect(ui.getByRole("alert")).toContainText(`No ${view.slice(0, -1)}`);
  }
});

test("the focus stays on the screen when a run's steps are paged", async ({ ui, daemon }) => {
  const steps = Array.from({ length: 55 }, (_, n): Step => [`wc -l ${n}.csv`, "7"]);
  await daemon.record("Count the parcels", steps);
  await open(ui, "Agents");
  await ui.getByRole("link", { name: "Count the parcels" }).click();
  for (const first of ["26wc -l 25.csv", "51wc -l 50.csv"]) {
    await button(ui, "Next").press("Enter");
    await expect(card(ui, "Steps").getByRole("listitem").first()).toContainText(first);
    await expect(card(ui, "Steps")).toBeFocused();
    await expect(card(ui, "Steps").getByRole("heading")).toBeInViewport();
  }
});

test("a failed model job is retried and dropped", async ({ ui, daemon, serve }) => {
  let refusal = "the first refusal";
  const model = await serve((request, response) => rejecting(refusal)(request, response));
  await daemon.induce(await daemon.record("Build the calculator", RECOVERY), model);
  await open(ui, "Agents");
  const queue = card(ui, "Job queue");
  await expect(queue.getByRole("listitem")).toContainText(refusal);
  // The reason begins with the service's URL, which must keep its case.
  await expect(queue.getByText(refusal)).toHaveText(/^http:\/\//);
  refusal = "the second refusal";
  await button(queue, "Retry").click();
  await expect(queue.getByRole("listitem")).toContainText(refusal);
  await button(queue, "Drop").click();
  await submit(ui, "Drop");
  await expect(queue).toContainText("No model jobs");
});

test("a lesson links to the conversation, recorded run or imported run that taught it", async ({ ui, daemon }) => {
  const recovery = (library: string): Step[] => [
    ["cc area.c", `<returncode>1</returncode>\narea.c:(.text+0x1d): undefined reference to \`init_${library}'`],
    [`cc area.c -l${library}`, ""],
  ];
  await daemon.converse("Link zip", recovery("zip"));
  await daemon.post("end", { run: await daemon.record("Link png", recovery("png")), outcome: "unknown" });
  const file = join(daemon.home, "chat.json");
  const calls = recovery("ssl").flatMap(([command, content], n) => [
    {
      role: "assistant",
      tool_calls: [
        { id: `c${n}`, type: "function", function: { name: "bash", arguments: JSON.stringify({ command }) } },
      ],
    },
    { role: "tool", tool_call_id: `c${n}`, content },
  ]);
  writeFileSync(file, JSON.stringify({ messages: [{ role: "user", content: "Link ssl" }, ...calls] }));
  daemon.cli("import", file);
  await expect(ui.locator(".tiles")).toContainText(/Lessons learned2.*1 imported/);
  for (const library of ["zip", "png", "ssl"]) {
    await open(ui, "Lessons");
    await ui.getByRole("link", { name: `-l${library}` }).click();
    await expect(card(ui, "Learned from").getByRole("link")).toHaveText([`Link ${library}`]);
    await card(ui, "Learned from").getByRole("link").click();
    await expect(card(ui, "Steps")).toContainText(`cc area.c -l${library}`);
  }
});

test("a run's precedents lead to the runs behind a count", async ({ page, daemon }) => {
  await daemon.configure("[precedents]\nenabled = true");
  daemon.cli("fleet", "init");
  const begin = (task: string, steps: Step[]) =>
    daemon.record(task, steps, { bank: "fleet", system_prompt: "Reply with the account: Tipping or Printing." });
  for (const [task, account] of [
    ["Invoice from Tern Press", "Printing"],
    ["Invoice from Larkspur Holdings for <b>skips</b>", "Tipping"],
  ] as const) {
    await daemon.post("end", { run: await begin(task, [[`respond: ${account}`, ""]]), outcome: "success" });
  }
  const query = "Invoice from Larkspur Holdings";
  await daemon.post("context", { run: await begin(query, []), query });
  await page.goto(daemon.cli("ui"));
  await open(page, "Agents");
  await card(page, "Active runs").getByRole("link", { name: query }).click();
  const precedents = card(page, "Precedents");
  await expect(precedents).toContainText("Larkspur Holdings: Tipping 1");
  await precedents.getByText("Tipping was right in 1 case").click();
  await precedents.getByRole("link", { name: "for <b>skips</b>" }).click();
  await expect(card(page, "Answer")).toContainText("Tipping");
});
