import type { Page } from "@playwright/test";
import { checkAppearance, expect, test } from "./harness";
import { button, confirm, rows, shareWith } from "./harness/controls";
import { saveForManual } from "./harness/manual";
import { cite, Model } from "./harness/model";
import { buildPdf } from "./harness/pdf";
import { withStubService } from "./harness/stubService";

const email = "ada@example.com";
const password = "lantern pickle orbit velvet";
const question = "How much is refunded for a hotel?";
const shared = "Hotels are refunded up to 130 euros a night.";
const restricted = "Board members are refunded up to 900 euros a night for a hotel.";

const travelPolicy = buildPdf([
  ["Travel policy", "", "Ask your manager to approve a trip before you book it."],
  [
    "Expenses",
    "",
    shared,
    "Breakfast is included, and the minibar is not.",
    "Take the train for journeys of less than five hours.",
    "Submit your receipts within 30 days of your return.",
  ],
]);

async function upload(page: Page, name: string, buffer: Buffer): Promise<void> {
  await page.locator("input[type=file][multiple]").setInputFiles({ name, mimeType: "", buffer });
  await expect(rows(page, "Documents").filter({ hasText: name })).toContainText("ready");
}

async function ask(page: Page): Promise<void> {
  await page.getByLabel("Question", { exact: true }).fill(question);
  await page.keyboard.press("Enter");
  await expect(button(page, "Helpful")).toBeVisible();
}

// These are the steps of the tutorial docs/tutorials/team-assistant.md.
test("M6: an admin gets from an empty server to a colleague's cited answer @manual", async ({ page, open }) => {
  // The LLM repeats each of the two sentences that it is given, so that a leak would show.
  const model = new Model();
  let prompts: string[] = [];
  model.answer = (prompt) => {
    prompts.push(prompt);
    const known = [shared, restricted].filter((sentence) => prompt.includes(sentence));
    return known.length > 0 ? known.map((sentence) => `${cite(prompt, sentence)} `) : ["A test."];
  };

  await withStubService(
    (request, response) => model.serve(request, response),
    async (server, url) => {
      const log = page.getByRole("log");
      await open("/", { tenant: server.caller("dev") });

      await test.step("connect an LLM", async () => {
        await page.getByRole("link", { name: "LLM", exact: true }).click();
        await page.getByLabel("Base URL").fill(`${url}/v1`);
        await page.getByLabel("Model", { exact: true }).fill("small");
        await button(page, "Save").click();
        await expect(page.getByText("Chat uses your LLM, small.")).toBeVisible();
        await saveForManual(page, "console-llm");
      });

      await test.step("upload two documents, and restrict one", async () => {
        await page.getByRole("link", { name: "Knowledge bases", exact: true }).click();
        await button(page, "New knowledge base").click();
        await page.getByLabel("Name").fill("Handbook");
        await confirm(page, "Create");
        await upload(page, "travel.pdf", travelPolicy);
        await upload(page, "board.md", Buffer.from(`# Board travel\n\n${restricted}`));

        await page.getByRole("link", { name: "board.md" }).click();
        await button(page, "Share").click();
        await shareWith(page, "board");
        await confirm(page, "Save");
      });

      await test.step("the admin's answer has both", async () => {
        await page.getByRole("link", { name: "Home", exact: true }).click();
        await ask(page);
        await expect(log).toContainText(shared);
        await expect(log).toContainText(restricted);
      });

      const invitation = await test.step("invite a colleague", async () => {
        await page.getByRole("link", { name: "Access", exact: true }).click();
        await button(page, "Add member").click();
        await page.getByLabel("Email address").fill(email);
        await confirm(page, "Add");
        const link = await page.getByText("/console/invitation#").innerText();
        await saveForManual(page, "console-members");
        return link;
      });

      await button(page, "Sign out").click();
      prompts = [];

      await test.step("the colleague sets a password, and signs in", async () => {
        await page.goto(invitation);
        await page.getByLabel("New password").fill(password);
        await page.getByLabel("Repeat password").fill(password);
        await button(page, "Set password").click();
        await expect(page).toHaveURL(/\/console\/home$/);

        await button(page, "Sign out").click();
        await page.getByLabel("Email address").fill(email);
        await page.getByLabel("Password", { exact: true }).fill(password);
        await button(page, "Sign in with password").click();
        await expect(page.getByText("You have none yet.")).toBeVisible();
        await expect(page.getByRole("navigation", { name: "Sections" })).toHaveCount(0);
      });

      await test.step("the colleague asks, reloads and opens the citation", async () => {
        await ask(page);
        await expect(log).toContainText(shared);
        await expect(page.locator("body")).not.toContainText(/board|900/i);

        await page.reload();
        await log.getByRole("button", { name: "Citation 1: travel.pdf" }).click();
        await expect(page.locator(".pdf-page mark").first()).toBeInViewport();
        await expect(page.locator("body")).not.toContainText(/board|900/i);
        await checkAppearance(page, "team-answer");
        await saveForManual(page, "home", { width: 1440, height: 900 });
      });

      await test.step("neither a search nor the LLM gets the restricted text", async () => {
        await page.getByLabel("Question", { exact: true }).fill("refunded for members");
        await button(page, "Search").click();
        const results = page.getByRole("region", { name: "Search results" });
        await expect(results).toContainText(shared);
        await expect(results).not.toContainText(/board|900/i);
        expect(prompts.join()).toContain(shared);
        expect(prompts.join()).not.toContain(restricted);
      });
    },
  );
});
