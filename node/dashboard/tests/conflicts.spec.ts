import { expect } from "@playwright/test";
import type { Daemon } from "./daemon";
import { button, card, expectAccessible, open, SCREENS, search, submit, test } from "./fixtures";

const project = "example.com/acme/shop";
const TASK = "The charge fails with gateway timeout";
const WAIT = "After a gateway timeout, wait a minute and charge again.";
const LOOK_UP = "After a gateway timeout, look the charge up and <b>never</b> send it twice.";

const note = (daemon: Daemon, content: string, fields: object) =>
  daemon.teach(content, content, { kind: "pitfall", project, ...fields });

const given = async (daemon: Daemon, query: string) =>
  (await daemon.post<{ lessons: string[] }>("context", { query, project })).lessons;

/** Two members correct one lesson. The second names the old lesson too, as it would if they were apart. */
async function teachRivals(daemon: Daemon, lab: Daemon): Promise<void> {
  const supersedes = await note(daemon, "After a gateway timeout, charge again at once.", { when: "gateway timeout" });
  daemon.invite(lab, "lab");
  lab.cli("sync", "--wait");
  await note(daemon, WAIT, { supersedes });
  await note(lab, LOOK_UP, { supersedes });
  await expect.poll(() => given(daemon, TASK)).toHaveLength(2);
}

for (const [screen, options] of Object.entries(SCREENS)) {
  test.describe(`on ${screen}`, () => {
    test.use(options);

    test("rival corrections are compared, and one is kept for all members", async ({ ui, daemon, startDaemon }) => {
      const lab = await startDaemon();
      await teachRivals(daemon, lab);
      await open(ui, "Lessons");
      await search(ui, LOOK_UP);
      await expect(card(ui, "Matches")).toContainText(/In conflict with a correction by .*wait a minute/);
      await open(ui, "Projects");
      await expect(card(ui, "Current rules").getByText("May conflict with")).toHaveCount(2);

      await open(ui, "Review");
      const queue = card(ui, "Review queue");
      const parties = queue.getByRole("article");
      await expect(queue.getByRole("listitem")).toHaveText([/^Rival corrections/]);
      await expect(parties.filter({ hasText: WAIT })).toContainText(/by the bank's owner, \d{4}-\d\d-\d\d/);
      await expect(parties.filter({ hasText: LOOK_UP })).toContainText(/by lab, \d{4}-\d\d-\d\d/);
      await expectAccessible(ui);

      await button(parties.filter({ hasText: LOOK_UP }), "Keep this text").click();
      await submit(ui, "Save");
      await expect(ui.getByRole("status")).toContainText("replaces 2 lessons");
      await expect(card(ui, "Advice")).toContainText(`${LOOK_UP}Trigger phrasesgateway timeout`);
      await expect(ui.getByRole("link", { name: project })).toBeVisible();
      await expect(ui.locator(".badge", { hasText: "pitfall" })).toBeVisible();
      const settled = await given(daemon, TASK);
      expect(settled).toHaveLength(1);
      await expect.poll(() => given(lab, TASK)).toEqual(settled);
      await open(ui, "Review");
      await expect(queue).toContainText("Nothing to review");
    });
  });
}

test("possible opposites are replaced by a new text", async ({ ui, daemon }) => {
  await note(daemon, "Send at most 200 invoices in one batch.", { when: "batch too large" });
  await note(daemon, "Send at most 50 invoices in one batch.", { when: "batch too large" });
  await open(ui, "Lessons");
  await expect(ui.getByRole("table").getByText("conflict", { exact: true })).toHaveCount(2);
  await open(ui, "Review");
  await expect(card(ui, "Review queue").getByRole("listitem")).toHaveText([/^Possible opposites/]);
  await button(ui, "Write a new text").click();
  await expect(ui.getByLabel("Trigger phrases")).toHaveValue("batch too large");
  await submit(ui, "Save", { Title: "Batch size", Advice: "Send at most 100 invoices at a time." });
  await expect(ui.getByRole("link", { name: project })).toBeVisible();
  expect(await daemon.post("list", {})).toMatchObject({ total: 1 });
  expect(await daemon.post("review", {})).toMatchObject({ total: 0 });
});

test("a folded lesson is shown beside its correction, and returns once it is endorsed", async ({ ui, daemon }) => {
  await note(daemon, "Run `make proto` before the tests.", { when: "shop_pb2" });
  const folded = await note(daemon, "Every new worktree needs one `make proto`.", { when: "shop_pb2" });
  await open(ui, "Lessons");
  await ui.getByRole("link", { name: "before the tests" }).click();
  await button(ui, "Write a correction").click();
  await submit(ui, "Save", { Title: "Use buf", Advice: "The Makefile is gone. Use `buf generate`." });
  await expect(card(ui, "Just saved")).toContainText(/no longer get them unasked.*Every new worktree/);
  expect(await given(daemon, "No module named shop_pb2")).not.toContain(folded);

  await open(ui, "Review");
  const parties = card(ui, "Review queue").getByRole("article");
  await expect(parties).toContainText([/Every new worktree/, /by this site, \d{4}-\d\d-\d\d.*buf generate/]);
  await button(parties.first(), "Endorse").click();
  await submit(ui, "Endorse");
  await expect(card(ui, "Review queue")).toContainText("Nothing to review");
  expect(await given(daemon, "No module named shop_pb2")).toContain(folded);
});
