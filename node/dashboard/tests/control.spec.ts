import { expect } from "@playwright/test";
import type { ControlComparison } from "../src/api/types";
import type { Daemon } from "./daemon";
import { card, expectAccessible, RECOVERY, SCREENS, test } from "./fixtures";

/** An agent that avoids the error if it is warned. Returns whether it was. */
async function converse(daemon: Daemon, session: number): Promise<boolean> {
  const origin = { agent: "fleet", session: String(session), project: "calculator" };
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
  const { summary, steps } = (JSON.parse(daemon.cli("stats", "--json")) as { control: ControlComparison }).control;
  expect(summary).toContain("Lessons appear to help");
  await expect(control).toContainText(summary.replaceAll("`", ""));
  const cells = (name: string) => control.getByRole("row", { name }).getByRole("cell");
  await expect(cells("Ended")).toHaveText(["Ended conversations", String(size(true)), String(size(false)), "", ""]);
  const interval = [steps.difference?.low, steps.difference?.high].map((end) => end?.toFixed(1).replace("-", "−"));
  await expect(cells("Steps")).toHaveText(["Steps each", "1.0", "2.0", "−1.0", interval.join(" to ")]);
  await expectAccessible(ui);
  await ui.screenshot({ path: testInfo.outputPath("desktop.png") });

  const { colorScheme, viewport } = SCREENS["a dark phone"];
  await ui.emulateMedia({ colorScheme });
  await ui.setViewportSize(viewport);
  await ui.reload();
  await expect(control).toContainText("Lessons appear to help");
  await expectAccessible(ui);
  expect(await control.getByRole("group").evaluate((it) => it.scrollWidth - it.clientWidth)).toBe(0);
  await ui.screenshot({ path: testInfo.outputPath("phone.png") });
});
