import { expect } from "@playwright/test";
import { card, open, test } from "./fixtures";

const project = "example.com/acme/shop";

test("review shows what awaits the tidy pass, until a pass has settled it", async ({ ui, daemon }) => {
  const fields = { project, when: ["shop_pb2"] };
  const ids = [
    await daemon.teach("Generate <b>stubs</b>", "Run `make proto` in a fresh clone.", fields),
    await daemon.teach("Missing modules", "The stubs are not checked in, and `make proto` writes them.", fields),
  ];
  await daemon.teach("Ship on Tuesdays", "Releases leave on Tuesdays.", { project });
  await open(ui, "Review");
  const queue = card(ui, "Awaiting the tidy pass");
  await expect(queue).toContainText(/To settle 2 lessons.*Similar2.*Doubtful0/);
  await queue.getByText("The next batch").click();
  await expect(queue.getByRole("link")).toHaveText(["Generate <b>stubs</b>", "Missing modules"]);

  await daemon.post("tidy/apply", { pass: { project }, plan: { changes: [{ ids }] }, confirmed: true });
  await ui.reload();
  await expect(queue).toContainText("Nothing awaits the pass");
});

test("review surveys a large bank only when the user asks", async ({ ui, daemon }) => {
  const tags = [`project:${project}`];
  const lesson = (n: number) => ({ kind: "strategy", title: `Port ${n}`, content: `Shop${n} uses port ${n}.`, tags });
  // The daemon refuses more than 256 requests at once.
  for (const first of [0, 167, 334]) {
    await Promise.all(Array.from({ length: 167 }, (_, n) => daemon.post("teach", lesson(first + n))));
  }
  const surveys: string[] = [];
  ui.on("request", (request) => {
    if (request.url().endsWith("/tidy")) surveys.push(request.url());
  });
  await ui.reload();
  await open(ui, "Review");
  const queue = card(ui, "Awaiting the tidy pass");
  const check = queue.getByRole("button", { name: "Check 501 lessons" });
  await expect(check).toBeVisible();
  expect(surveys).toHaveLength(0);
  await check.click();
  await expect(queue).toContainText(/To settle|Nothing awaits the pass/);
  expect(surveys).toHaveLength(1);
});
