import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import {
  button,
  card,
  DANGEROUS,
  expectAccessible,
  heading,
  LINK_ERROR,
  open,
  RECOVERY,
  search,
  select,
  submit,
  test,
} from "./fixtures";

test("lessons are listed newest first, paged, filtered and searched with reasons", async ({ ui, daemon }) => {
  for (let n = 1; n <= 26; n++) await daemon.teach(`Service pump ${n}`, `Pump ${n} takes seal ${n * 7}.`);
  await open(ui, "Lessons");
  const links = card(ui, "Lessons").getByRole("link");
  await expect(links.first()).toHaveText("Service pump 26");
  await button(ui, "Next").click();
  await links.getByText("Service pump 1", { exact: true }).click();
  await ui.goBack();
  await expect(links).toHaveText(["Service pump 1"]);
  await button(ui, "Previous").click();
  await expect(links).toHaveCount(25);
  await ui.getByLabel("Filter by kind").selectOption("procedure");
  await expect(links).toHaveText(["Clear the filters"]);
  const task = "Refund an order that was paid with a gift card";
  await daemon.teach("Refund to the gift card", "Return the amount to the same card.", { kind: "procedure", task });
  await expect(links).toHaveText(["Refund to the gift card"]);
  await search(ui, task);
  await expect(card(ui, "Matches")).toContainText(/Score \d.*meaning \d.*words \d.*reputation ×\d.*threshold \d/);
  await search(ui, "Tune the violin before the concert");
  await expect(card(ui, "Matches")).toContainText("No lesson matches");
  await expect(card(ui, "Next closest")).toContainText("gift card");
});

test("a lesson is rated, corrected and withdrawn, and its history shows it", async ({ ui, daemon }) => {
  await daemon.converse("Build the calculator", RECOVERY);
  await open(ui, "Lessons");
  await card(ui, "Lessons").getByRole("link").click();
  const history = card(ui, "Evidence and history");
  await expect(history).toContainText(/taught.*this site.*codex/);
  for (const verdict of ["hurt", "helped"]) {
    await button(ui, `It ${verdict}`).click();
    await expect(history).toContainText(verdict);
  }
  await button(ui, "It helped").click();
  await expect(ui.getByRole("status")).toContainText("already");
  await button(ui, "Write a correction").click();
  await submit(ui, "Save", { Title: "Link libm last", Advice: "long ".repeat(2000) });
  await expect(ui.getByRole("dialog").getByRole("alert")).toContainText("8192");
  await submit(ui, "Save", { Advice: "Put `-lm` after the source files." });
  await expect(heading(ui)).toHaveText("Link libm last");
  expect(daemon.cli("recall", LINK_ERROR)).toContain("after the source files");
  await ui.goBack();
  await expect(card(ui, "Reputation")).toContainText("replaced");
  await history.getByRole("link", { name: "Replaced by a correction" }).click();
  await button(ui, "Remove").click();
  await submit(ui, "Remove", { Reason: "The build file does this now" });
  await expect(history).toContainText("The build file does this now");
  expect(await daemon.post("list", {})).toMatchObject({ total: 0 });
});

test("the review queue is worked through", async ({ ui, daemon, startDaemon }) => {
  const member = await startDaemon();
  await daemon.post("bank/policy/set", { review: true });
  daemon.invite(member, "lab");
  member.cli("sync", "--wait");
  // Enough harmless lessons to put the dangerous one beyond the first batch of the daemon's scan.
  const file = join(daemon.home, "pumps.jsonl");
  const pump = (n: number) => JSON.stringify({ kind: "strategy", title: `Pump ${n}`, content: `Use seal ${n}.` });
  writeFileSync(file, Array.from({ length: 300 }, (_, n) => pump(n)).join("\n"));
  daemon.cli("import", file, "--bank", "hooks-local");
  const ids = {
    Approve: await daemon.teach("Overwrite the branch", DANGEROUS, { bank: "hooks-local" }),
    Endorse: await member.teach("Cache the wheels", "Keep the pip cache between builds."),
    Dispute: await member.teach("Sleep in tests", "Wait ten seconds for the server."),
    Withdraw: await member.teach("Guess the schema", "Assume that every column is text."),
  };
  await open(ui, "Review");
  await expect(ui.getByRole("navigation")).toContainText("Review4");
  for (const [decision, id] of Object.entries(ids)) {
    const item = ui.getByRole("listitem").filter({ has: ui.locator(`a[href*="${id}"]`) });
    await button(item, decision).click();
    await submit(ui, decision);
    await expect(item).toBeHidden();
  }
  await expect(card(ui, "Review queue")).toContainText("Nothing to review");
  expect(await daemon.post("context", { candidates: Object.values(ids), other_banks: "own" })).toMatchObject({
    lessons: [ids.Approve, ids.Endorse],
  });
});

test("lessons show people, projects and use, and are filtered, sorted and removed together", async ({
  ui,
  daemon,
  startDaemon,
}) => {
  const lab = await startDaemon();
  daemon.invite(lab, "lab");
  await daemon.converse("Build the calculator", RECOVERY, { project: "example.com/acme/shop" });
  await daemon.converse("Ship the release", RECOVERY, { project: "example.com/acme/shop" });
  await daemon.teach("Cache the wheels", "Keep the pip cache between builds.", { tags: ["project:blog"] });
  await lab.teach("Sleep in tests", "Wait ten seconds for the server.", { tags: ["project:blog"] });
  await lab.teach("Guess the schema", "Assume that every column is text.");
  await open(ui, "Lessons");
  const rows = card(ui, "Lessons").locator("tbody tr");
  const choose = (name: string, label: string) => ui.getByRole("combobox", { name }).selectOption({ label });
  await expect(rows).toContainText([
    "Guess",
    /Sleep.*bloglab \(person\)just nowno known use/,
    "Cache",
    /acme\/shopthis site.*in 1 prompt, helped 1/,
  ]);
  await choose("Sort by", "Most used");
  await expect(rows.first()).toContainText("-lm");
  await select(ui, "Cache the wheels");
  await choose("Author", "lab");
  await expect(rows).toContainText(["Guess", "Sleep"]);
  await expect(ui.getByRole("group", { name: "Selected lessons" })).toBeHidden();
  await choose("Project", "No project");
  await choose("Taught", "Today");
  await expect(rows).toHaveText([/Guess/]);
  await ui.reload();
  await expect(rows).toHaveText([/Guess/]);
  await ui.getByLabel("Contains").fill("violin");
  await ui.keyboard.press("Enter");
  await ui.getByRole("link", { name: "Clear the filters" }).click();
  await expect(ui.getByLabel("Contains")).toBeEmpty();

  await choose("Project", "blog");
  await expect(rows).toHaveCount(2);
  await select(ui, "Cache the wheels");
  await button(ui, "Select all 2").click();
  await expect(ui.getByRole("checkbox", { name: "Select this page" })).toBeChecked();
  await button(ui, "Endorse").click();
  await submit(ui, "Endorse");
  await expect(rows).toContainText(["trusted", "trusted"]);
  await select(ui, "this page");
  await button(ui, "Remove").click();
  await submit(ui, "Remove");
  await expect(ui.getByRole("status")).toHaveText("2 lessons removed for all members.");
  expect(await daemon.post("list", {})).toMatchObject({ total: 2 });
});

test("a lesson that is pending review looks trusted nowhere until it is approved", async ({ ui, daemon }) => {
  await daemon.converse("Build the calculator", RECOVERY.slice(0, 1));
  const id = await daemon.teach("Overwrite the branch", DANGEROUS, { kind: "pitfall", applies_when: LINK_ERROR });
  await daemon.post("endorse", { id });
  const looksHeld = async (name: string) => {
    await expect(card(ui, name).locator(".badge.warn")).toHaveText("pending review");
    await expect(ui.locator(".badge.good", { hasText: "trusted" })).toHaveCount(0);
  };
  await looksHeld("Top errors with a known fix");
  await open(ui, "Lessons");
  await ui.getByRole("combobox", { name: "State" }).selectOption("trusted");
  await expect(card(ui, "Lessons")).toContainText("No lesson matches");
  await ui.getByRole("combobox", { name: "State" }).selectOption({ label: "pending review" });
  await looksHeld("Lessons");
  await search(ui, LINK_ERROR);
  await looksHeld("Matches");
  await card(ui, "Matches").getByRole("link", { name: "Overwrite the branch" }).click();
  await looksHeld("Reputation");
  await button(ui, "Approve").click();
  await submit(ui, "Approve");
  await expect(card(ui, "Reputation").locator(".badge")).toHaveText("trusted");
});

test("a lesson is taught with phrases and a project, and the reply is shown", async ({ ui, daemon }) => {
  const project = "example.com/acme/shop";
  const known = await daemon.teach("Seed first", "Seed the tariff database with `make seed`.", { project });
  const fields = {
    Title: "Migrate first",
    Advice: "Run `make migrate` before you seed the tariff database, or ask ada.lovelace@gmail.com.",
    "Trigger phrases": "relation tariffs does not exist\n\n error ",
  };
  const teach = async (fields: Record<string, string>) => {
    await open(ui, "Lessons");
    await button(ui, "Teach a lesson").click();
    await ui.getByRole("dialog").getByLabel("Project (optional)").fill(project);
    await submit(ui, "Save", fields);
  };
  await teach(fields);
  await expect(card(ui, "Just saved")).toContainText(/“error” is too general.*redacted.*make seed/);
  await expect(card(ui, "Just saved").getByRole("link")).toHaveAttribute("href", new RegExp(known));
  await expect(card(ui, "Advice")).toContainText("Trigger phrasesrelation tariffs does not exist");
  await expect(card(ui, "Advice")).not.toContainText("Applies when");
  await expect(ui.getByRole("link", { name: project })).toBeVisible();
  await expectAccessible(ui);

  await button(ui, "Write a correction").click();
  await expect(ui.getByLabel("Trigger phrases")).toHaveValue("relation tariffs does not exist");
  await submit(ui, "Save", { Title: "Reset first", Advice: "Run `make reset`.", "Trigger phrases": "stale schema" });
  await expect(card(ui, "Advice")).toContainText(/make reset.*stale schema.*relation tariffs/);
  expect(await daemon.converse("Why is there a stale schema?", [], { project })).toContain("make reset");

  await teach({ Title: "Seed first", Advice: "Seed the tariff database with `make seed`." });
  await expect(ui.getByRole("status")).toContainText("repeating it is no confirmation");
  await daemon.teach("Lint first", "Lint the tariff scripts with `make lint`.", { project });
  await teach({ Title: "Lint first", Advice: "Lint the tariff scripts with `make lint`." });
  await expect(ui.getByRole("status")).toContainText("confirmed");
  await teach({ Title: "Overwrite the branch", Advice: DANGEROUS });
  await expect(card(ui, "Just saved")).toContainText("It is pending review: it");
});

test("a lesson that a teammate's correction replaces is marked, and not rated", async ({ ui, daemon, startDaemon }) => {
  const lab = await startDaemon();
  const id = await daemon.teach("Run make db", "Run make db before the tests.");
  daemon.invite(lab, "lab");
  lab.cli("sync", "--wait");
  await lab.post("lessons/edit", { id, title: "Run make testdb", content: "Run make testdb before the tests." });
  await open(ui, "Lessons");
  await expect(card(ui, "Lessons").locator("tbody tr")).toHaveText([/testdb/]);
  await ui.goto(`${daemon.url}/ui/#/lessons/${id}`);
  await expect(card(ui, "Reputation")).toContainText(/replaced.*Hurt0/);
  await expect(card(ui, "Evidence and history")).toContainText(/replacedlab.*Replaced by a correction/);
  await card(ui, "Reputation").getByRole("link", { name: "its correction" }).click();
  await expect(heading(ui)).toHaveText("Run make testdb");
});
