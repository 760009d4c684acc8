import type { Page } from "@playwright/test";
import { checkAppearance, expect, Server, test } from "./harness";
import { button } from "./harness/controls";
import { cite, Model } from "./harness/model";
import { buildPdf } from "./harness/pdf";

const policy = "Hotels are refunded up to 130 euros a night.";
const price = "The Heron hotel charged 412 euros for one night.";
const bill = buildPdf([
  ["Invoice", "Thank you for your stay."],
  ["Charges", price],
]);

const model = new Model();
let server: Server;

test.beforeAll(async () => {
  server = await new Server({ answers: { ...(await model.start()), rewrite: "rules" } }).start();
  model.answer = (prompt) =>
    prompt.includes(`\n${price}`) ? [cite(prompt, price), cite(prompt, policy)] : ["NO_ANSWER"];
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

async function attach(page: Page, name: string, content: Uint8Array): Promise<void> {
  const chooser = page.waitForEvent("filechooser");
  await button(page, "Attach").click();
  await (await chooser).setFiles({ name, mimeType: "", buffer: Buffer.from(content) });
}

async function ask(page: Page, question: string): Promise<void> {
  await page.getByLabel("Question", { exact: true }).fill(question);
  await page.keyboard.press("Enter");
}

test("L11: a reader compares a file with the handbook, and returns to it @long", async ({ page, open }) => {
  await server.caller("acme").kb("handbook", { "travel.md": policy });
  await open("/", { tenant: server.caller("acme", "viewer") });
  const last = page.getByRole("article").last();

  await attach(page, "huge.pdf", new Uint8Array(21 << 20));
  await expect(page.getByRole("alert")).toContainText("Not attached: “huge.pdf”");
  await attach(page, "broken.pdf", Buffer.from("%PDF-1.7 and no more"));
  await ask(page, "");
  await expect(last).toContainText('"broken.pdf" cannot be read', { timeout: 60_000 });

  await attach(page, "wrong.txt", Buffer.from("A shopping list"));
  await attach(page, "bill.pdf", bill);
  await checkAppearance(page, "attachments-chosen");
  await button(page, "Remove wrong.txt").click();
  await ask(page, "Is this allowed?");
  await expect(button(last, "Citation 2: travel.md")).toBeVisible();
  await expect(button(last, "Regenerate")).toBeVisible();

  await page.reload();
  await expect(last.getByRole("list", { name: "Attachments" })).toHaveText("bill.pdf");
  await button(last, "Citation 1: bill.pdf").click();
  await expect(last.locator("details[open]")).toContainText(new RegExp(`page 2.*${price}`, "s"));
  await checkAppearance(page, "attachments-cited");

  await ask(page, "By how much?");
  await expect(button(page, "Citation 1: bill.pdf")).toHaveCount(2);
});

test("L12: an unreadable file is named beside the answer, and a file needs no words @long", async ({ page, open }) => {
  await server.caller("initech").kb("handbook", { "travel.md": policy });
  await open("/", { tenant: server.caller("initech", "viewer") });
  const last = page.getByRole("article").last();

  await attach(page, "broken.pdf", Buffer.from("%PDF-1.7 and no more"));
  await attach(page, "bill.txt", Buffer.from(price));
  await ask(page, "");
  await expect(button(last, "Citation 1: bill.txt")).toBeVisible({ timeout: 60_000 });
  await expect(last).toContainText("What should I know about this attachment?");
  await expect(last).toContainText('"broken.pdf" cannot be read');
  await expect(last.getByRole("alert")).toHaveCount(0);
});

test("L11: a chat that is not saved remembers its file @long", async ({ page, open }) => {
  const admin = server.caller("globex");
  await admin.kb("handbook", { "travel.md": policy });
  await open("/kbs/handbook/chat", { tenant: admin });

  await attach(page, "bill.txt", Buffer.from(price));
  await ask(page, "Is this allowed?");
  await expect(button(page, "Helpful")).toBeVisible();
  await ask(page, "By how much?");
  await expect(button(page, "Citation 1: bill.txt")).toHaveCount(2);
});
