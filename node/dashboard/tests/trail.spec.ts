import { expect } from "@playwright/test";
import type { ShownLesson } from "../src/api/types";
import type { Daemon } from "./daemon";
import { card, expectAccessible, open, SCREENS, test } from "./fixtures";

const CORRECTION = "That is not our way.";
const ADVICE = {
  "freight rate": "Quote freight in euros per pallet.",
  "storage fee": "Quote storage without its tax.",
};
const SITE = "<b>oslo</b>";

async function begin(daemon: Daemon, bank: string, subject: string): Promise<string> {
  return daemon.record(`Quote the ${subject}.`, [["respond: 1", ""]], { bank, tags: ["project:depot"] });
}

/** Grades runs until the lesson has the finding. */
async function workUntil(daemon: Daemon, id: string, subject: string, finding: "helps" | "hurts"): Promise<void> {
  for (;;) {
    const { bank, trail } = await daemon.post<ShownLesson>("show", { id, limit: 0 });
    if (trail.finding === finding) return;
    const run = await begin(daemon, bank, subject);
    const request = { query: `Quote the ${subject}.`, bank, project: "depot", run };
    const hasLesson = (await daemon.post<{ lessons: string[] }>("context", request)).lessons.includes(id);
    await daemon.post("end", { run, outcome: hasLesson === (finding === "helps") ? "success" : "failure" });
  }
}

test("a lesson is followed from its run to its results at another site", async ({ ui, daemon, startDaemon, serve }) => {
  await expect(card(ui, "Lessons that earn their tokens")).toContainText("end runs with an outcome");
  let operations: object[] = [];
  const url = await serve((_, response) => {
    const message = { role: "assistant", content: JSON.stringify({ operations }) };
    response.end(JSON.stringify({ choices: [{ finish_reason: "stop", message }] }));
  });
  await daemon.configure(`[node]\nname = "lisbon"\n[induction]\nprovider = "openai"\nmodel = "m"\nurl = "${url}"`);
  const ids: string[] = [];
  for (const [subject, text] of Object.entries(ADVICE)) {
    operations = [{ quote: CORRECTION, action: "add", kind: "convention", text, when: [subject] }];
    await daemon.post("end", { run: await begin(daemon, "home", subject), outcome: "failure", correction: CORRECTION });
    const find = async () => (await daemon.post<{ lessons: { id: string }[] }>("lessons", { text })).lessons;
    await expect.poll(find).toHaveLength(1);
    ids.push(...(await find()).map(({ id }) => id));
  }
  const [good = "", bad = ""] = ids;
  daemon.cli("bank", "policy", "home", "--trials", "on");
  const oslo = await startDaemon();
  await oslo.configure(`[node]\nname = "${SITE}"`);
  daemon.invite(oslo, "fleet");
  oslo.cli("sync", "--wait");
  await workUntil(oslo, good, "freight rate", "helps");
  await workUntil(oslo, bad, "storage fee", "hurts");

  await ui.goto("about:blank");
  await ui.goto(daemon.cli("ui"));
  await expect(card(ui, "Lessons that show no gain or do harm")).toContainText(/Quote storage.*disabled/);
  await expectAccessible(ui);
  await card(ui, "Lessons that earn their tokens").getByRole("link", { name: ADVICE["freight rate"] }).click();
  await expect(card(ui, "Results")).toContainText("It helps");
  await expect(card(ui, "Results").getByRole("row", { name: SITE })).toContainText(/100% \d+ of \d+0% 0 of/);
  await expectAccessible(ui);
  await card(ui, "Learned from").getByRole("link", { name: "Quote the freight rate." }).click();
  await expect(card(ui, "What it taught").getByRole("link")).toHaveText([ADVICE["freight rate"]]);

  await open(ui, "Lessons");
  await expect(ui.getByRole("row", { name: ADVICE["storage fee"] })).toContainText(/at other sites.*disabled/);
  await open(ui, "Review");
  await expect(card(ui, "Review queue")).toContainText(/disabled.*Write a correction, or pin the lesson/s);
  await expect(card(ui, "Review queue").getByText("folklore edit")).toBeHidden();
  await expectAccessible(ui);

  const phone = await ui.context().newPage();
  await phone.setViewportSize(SCREENS["a dark phone"].viewport);
  await phone.goto(oslo.cli("ui"));
  await expect(card(phone, "Lessons that earn their tokens")).toContainText("helps");
  await expectAccessible(phone);
  await phone.getByRole("link", { name: ADVICE["storage fee"] }).click();
  await expect(card(phone, "Learned from")).toContainText(/a corrected run at lisbon.*Arrived here.*at that site/);
  await expect(card(phone, "Results")).toContainText("It hurts, and was disabled");
  await expectAccessible(phone);
});
