import { expect } from "@playwright/test";
import type { AgentStats, ControlComparison } from "../src/api/types";
import type { Daemon } from "./daemon";
import { card, expectAccessible, RECOVERY, SCREENS, test } from "./fixtures";

/** An agent that avoids the error if it is warned. Returns whether it was. */
async function converse(daemon: Daemon, session: number, project = "calculator"): Promise<boolean> {
  const origin = { agent: "fleet", session: String(session), project };
  const send = (id: string, kind: object, outcome?: string) =>
    daemon.post<{ context: string | null }>("hook", { id, origin, kind, outcome });
  const { context } = await send("task", { type: "prompt", text: "Build the calculator" });
  const isWarned = context?.includes("BEGIN FOLKLORE") ?? false;
  for (const [action, observation] of RECOVERY.slice(Number(isWarned))) {
    await send(action, { type: "tool", action, observation });
  }
  await send("end", { type: "session-end" }, "success");
  return isWarned;
}

function statsOf(daemon: Daemon) {
  return JSON.parse(daemon.cli("stats", "--json")) as { control: ControlComparison; agents: AgentStats[] };
}

test("without a control group, each agent's turns and tokens are plotted, and no cause is claimed", async ({
  ui,
  daemon,
}) => {
  await converse(daemon, 1);
  await converse(daemon, 2);
  await converse(daemon, 3, "<b>abacus</b>");
  const costs = card(ui, "Turns and tokens");
  await expect(costs.getByRole("button")).toHaveCount(2);
  await expect(costs).toContainText("only a control group shows what memory has caused");
  await expect(card(ui, "Control group")).toContainText("folklore fleet set --control-share 0.2");
  for (const { name, totals } of statsOf(daemon).agents) {
    await costs.getByRole("button", { name }).click();
    await expect(costs.getByRole("heading", { name })).toBeVisible();
    const cells = costs.getByRole("row", { name }).getByRole("cell");
    await expect(cells.nth(2)).toHaveText((totals.turns / totals.runs).toFixed(1));
  }
  await expect(costs.getByRole("img", { name: "3 turns on average, in 1 run" })).toBeVisible();
  await expectAccessible(ui);
});

test("the control group is explained, asks for more data, and then shows the intervals of `folklore stats`", async ({
  ui,
  daemon,
}, testInfo) => {
  const control = card(ui, "Control group");
  await expect(control).toContainText("control_share = 0.2");
  await converse(daemon, 0);
  await daemon.configure("[hooks]\ncontrol_share = 0.5");
  await ui.goto("about:blank");
  await ui.goto(daemon.cli("ui"));
  await expect(control).toContainText("Too little data to compare: keep going for about 60 more conversations");
  await expectAccessible(ui);

  const warned: boolean[] = [];
  const size = (group: boolean) => warned.filter((it) => it === group).length;
  while (Math.min(size(true), size(false)) < 30) warned.push(await converse(daemon, warned.length + 1));
  const { summary, steps, cost } = statsOf(daemon).control;
  // The lesson is longer than the error that it prevents.
  expect(summary).toMatch(/^Memory costs more tokens than it saves.*but .*1\.0 fewer steps/);
  await expect(control).toContainText(summary.replaceAll("`", ""));
  const cells = (name: string) => control.getByRole("row", { name }).getByRole("cell");
  await expect(cells("Ended")).toHaveText(["Ended conversations", String(size(true)), String(size(false)), "", ""]);
  const interval = [steps.difference?.low, steps.difference?.high].map((end) => end?.toFixed(1).replace("-", "−"));
  await expect(cells("Steps")).toHaveText(["Steps each", "1.0", "2.0", "−1.0", interval.join(" to ")]);
  const net = Math.round(cost?.net_tokens.difference?.estimate ?? NaN).toLocaleString("en");
  await expect(cells("Net tokens each (estimate)").nth(3)).toHaveText(`+${net}`);
  await expect(card(ui, "Turns and tokens").getByRole("row", { name: "calculator" })).toContainText("Costs more");
  await expectAccessible(ui);
  await ui.screenshot({ path: testInfo.outputPath("desktop.png") });

  const { colorScheme, viewport } = SCREENS["a dark phone"];
  await ui.emulateMedia({ colorScheme });
  await ui.setViewportSize(viewport);
  await ui.reload();
  await expect(control).toContainText("Memory costs more tokens");
  await expectAccessible(ui);
  expect(await control.getByRole("group").evaluate((it) => it.scrollWidth - it.clientWidth)).toBe(0);
  for (const cell of await cells("Steps").all()) await expect(cell).toBeVisible();
  await expect(cells("Steps")).toHaveCount(5);
  await ui.screenshot({ path: testInfo.outputPath("phone.png"), fullPage: true });
});
