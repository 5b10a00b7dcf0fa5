import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { button, card, open, RECOVERY, test } from "./fixtures";

test("each bank shows its members by name, and one that is offline is no fault", async ({
  ui,
  daemon,
  startDaemon,
}) => {
  const [lab, depot] = await Promise.all([startDaemon(), startDaemon()]);
  daemon.cli("bank", "create", "field");
  daemon.invite(lab, "lab");
  daemon.invite(depot, "depot", "field");
  await open(ui, "Network");
  const [home, field] = [card(ui, "Bank home"), card(ui, "Bank field")];
  const row = field.getByRole("row", { name: "depot" });
  await expect(row).toContainText(/in sync\d+ s agomember/);
  await expect(home.getByRole("img", { name: "1 of 1 peer connected" })).toContainText("lab");
  await button(ui, "Sync now").click();
  await expect(ui.getByRole("status")).toHaveText("In sync with 2 peers.");

  await depot.stop();
  await expect(row).toContainText("offline");
  await expect(field).toContainText("No other member is connected now");
  await expect(field.locator(".bad, .warn")).toHaveCount(0);
  await expect(home.getByRole("row", { name: "lab" })).toContainText("in sync");
  await depot.start();
  await expect(row).toContainText("in sync");
});

test("a lost site is the fault that `doctor` reports, and its silence is no contact", async ({
  ui,
  daemon,
  startDaemon,
}, testInfo) => {
  const depot = await startDaemon();
  await depot.configure("[node]\nalways_on = true");
  daemon.invite(depot, "depot");
  await open(ui, "Network");
  const home = card(ui, "Bank home");
  const row = home.getByRole("row", { name: "depot" });
  await expect(row).toContainText(/\d+\.\d+\.\d+in sync/);
  depot.freeze();
  const frozen = Date.now();
  await expect(home.locator(".notice.bad")).toContainText("new lessons stay on this node", { timeout: 90_000 });
  await expect(row).toContainText("missing");
  await expect(home).not.toContainText(/members offline|just now|loopback/);
  const lastContact = Date.parse((await row.getByRole("time").getAttribute("datetime")) ?? "");
  // The timeout takes 20 s, and a busy daemon may notice it late.
  expect(lastContact - frozen).toBeLessThan(8000);
  await ui.screenshot({ path: testInfo.outputPath("lost.png") });
  await open(ui, "Overview");
  await expect(ui.getByRole("main")).toContainText("Bank home does not sync with all of its members.");
});

test("a team that syncs through git shows its members and its project's briefing", async ({
  ui,
  daemon,
  startDaemon,
}) => {
  const laptop = await startDaemon();
  const [checkout, remote] = [join(daemon.home, "checkout"), join(daemon.home, "remote.git")];
  execFileSync("git", ["init", "-q", checkout]);
  execFileSync("git", ["init", "-q", "--bare", remote]);
  execFileSync("git", ["-C", checkout, "remote", "add", "origin", remote]);
  await open(ui, "Network");
  await expect(card(ui, "Bank home")).toContainText("folklore team init");
  daemon.team("init", checkout, "desk");
  await ui.reload();
  await expect(ui.getByRole("main")).toContainText("Each teammate then runs folklore team join");
  await expect(ui.getByRole("main")).not.toContainText("TICKET");
  laptop.team("join", checkout, "laptop");
  await open(ui, "Briefings");
  const project = await ui.getByRole("combobox", { name: "Project" }).inputValue();
  await laptop.converse("Build the calculator", RECOVERY, { project });
  await laptop.post("team/sync", {});
  await laptop.stop();
  await daemon.post("team/sync", {});
  await open(ui, "Network");
  await expect(ui.getByRole("row", { name: "laptop" })).toContainText("through git");
  await expect(ui.locator("main :is(.bad, .warn)")).toHaveCount(0);
  await open(ui, "Briefings");
  const shown = card(ui, "As the agent gets it").locator("pre");
  await expect(shown).toContainText("-lm");
  expect(await shown.textContent()).toBe(await daemon.converse("Rename a button", [], { project }));
});

test("a split names the members that are cut off, with their versions, until it heals", async ({
  ui,
  daemon,
  startDaemon,
}) => {
  const [near, east, west] = await Promise.all([startDaemon(), startDaemon(), startDaemon()]);
  await Promise.all([east, west].map((it) => it.configure('[node]\nname = "<b>rack</b>"\nalways_on = true')));
  for (const [name, member] of Object.entries({ near, east, west })) daemon.invite(member, name);
  await open(ui, "Network");
  const home = card(ui, "Bank home");
  const row = home.getByRole("row", { name: "west" });
  await expect(row).toContainText(/<b>rack<\/b>.*\d+\.\d+\.\d+in sync/);
  for (const member of [east, west]) {
    await expect.poll(() => member.cli("peers")).toContain("3 of 3 other members reachable\n");
  }

  await Promise.all([east.stop("SIGKILL"), west.stop("SIGKILL")]);
  await expect(home).toContainText("This site cannot reach 2 of 3 other members.");
  await expect(row).toContainText("cut off");
  await Promise.all([east.start(), west.start()]);
  await expect(home.locator(".bad")).toHaveCount(0);
});
