import type { Locator, Page } from "@playwright/test";
import { type Caller, checkAppearance, expect, markup, Server, test } from "./harness";
import { button } from "./harness/controls";
import { cite, Model } from "./harness/model";

const hotels = (euros: number): string => `Hotels are refunded up to ${euros} euros a night.`;
const policy = (euros: number): string => `# Travel\n\n${hotels(euros)} Trains are refunded in second class.`;
const hotelQuestion = "How much is refunded for hotels?";
const bicycles = "Bicycles stand in the yard behind the office.";
const wifi = "The wifi password is on the fridge.";
const inbox = "/kbs/handbook/quality/inbox";

const model = new Model();
let server: Server;

test.beforeAll(async () => {
  server = await new Server({ answers: { ...(await model.start()), rewrite: "rules" } }).start();
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

/** Has the LLM answer with the first of some facts that it is given. */
function answerWith(...facts: string[]): void {
  model.answer = (prompt) => {
    const fact = facts.find((each) => prompt.includes(each));
    return [fact ? cite(prompt, fact) : "NO_ANSWER"];
  };
}

async function newHandbook(tenant: string, config = {}): Promise<Caller> {
  const admin = server.caller(tenant);
  const documents = { "travel.md": policy(130), "office.md": `# Office\n\n${bicycles} Taxis are not refunded.` };
  await admin.kb("handbook", documents, { config });
  answerWith(hotels(130), hotels(150));
  return admin;
}

async function ask(page: Page, question: string): Promise<void> {
  await page.getByRole("textbox", { name: /^(Ask a q|Q)uestion$/ }).fill(question);
  await page.keyboard.press("Enter");
  await expect(button(page, "Not helpful")).toBeVisible();
}

const file = (name: string, text: string) => ({ name, mimeType: "text/markdown", buffer: Buffer.from(text) });
const link = (page: Page, name: string): Locator => page.getByRole("link", { name, exact: true });
const group = (page: Page, name: string): Locator => page.getByRole("group", { name, exact: true });

test("L10: a complaint becomes a passing test, which fails when the old file returns", async ({ page, open }) => {
  const admin = await newHandbook("outdated");
  const dialog = page.getByRole("dialog");

  await open("/home", { tenant: server.caller("outdated", "viewer") });
  await ask(page, hotelQuestion);
  await button(page, "Not helpful").click();
  await dialog.getByLabel("The answer is wrong or out of date").check();
  await dialog.getByLabel("Details").fill(`It is 150 now ${markup}`);
  await dialog.getByLabel("Share this answer").check();
  await button(dialog, "Send feedback").click();
  await expect(dialog).toBeHidden();

  await open("/kbs/handbook/quality/feedback", { tenant: admin });
  await link(page, hotelQuestion).click();
  await expect(page.getByText("Trains are refunded")).toBeVisible(); // the cited passage
  await page.getByText("What the LLM read: 2 passages").click();
  await expect(page.getByRole("region", { name: hotelQuestion })).toContainText(bicycles);

  await button(page, "Replace file").click();
  await dialog.getByLabel("New file").setInputFiles(file("travel-2027.md", policy(150)));
  await button(dialog, "Replace").click();
  await expect(dialog).toBeHidden();
  await expect(page.getByText("is ready.")).toBeInViewport();
  await button(page, "Ask again").click();
  await expect(group(page, "Before")).toContainText(hotels(130));
  await expect(group(page, "Now")).toContainText(hotels(150));
  await checkAppearance(page, "inbox-outdated");

  await button(page, "Resolve").click();
  await dialog.getByLabel("Expected phrase").fill("euros");
  await expect(dialog).toContainText("The wrong answer had this phrase too");
  await dialog.getByLabel("Expected phrase").fill("50 euros");
  await expect(dialog).toContainText("The new answer lacks this phrase");
  await dialog.getByLabel("Expected phrase").fill("150 euros");
  await button(dialog, "Resolve").click();
  await link(page, "Run the tests").click();
  await button(dialog, "Run").click();
  await expect(page.getByText("1 of 1 answer passed.")).toBeVisible();

  const spec = { knowledgeBase: "handbook", documentId: "travel.md", displayName: "travel.md" };
  await admin.call("DocumentService/CreateDocument", { spec, text: policy(130) });
  await admin.processed("handbook");
  await button(page, "All runs").click();
  await button(page, "Test the answers").click();
  await button(dialog, "Run").click();
  await expect(page.getByText("1 of 1 answer failed.")).toBeVisible();
  await expect(page.getByRole("listitem")).toContainText(/130 euros.*lacks “150 euros”.*has changed.*passed in run 1/s);
  await expect(link(page, "travel.md")).toBeVisible();
  await checkAppearance(page, "inbox-failed-test");

  await button(page, "All runs").click();
  await expect(page.getByRole("row", { name: /^Run \d/ })).toHaveText([/Failed$/, /Passed$/]);
  await link(page, "Inbox").click();
  await expect(page.getByText("Nothing to review")).toBeVisible();
});

test("L10: a missing topic is dismissed, reopened and added @long", async ({ page, open }) => {
  const question = "What is the wifi password?";
  await open("/kbs/handbook/chat", { tenant: await newHandbook("missing") });
  answerWith(wifi);
  await ask(page, question);

  await link(page, "Quality").click();
  await link(page, "1 question got a complaint or no answer").click();
  await link(page, question).click();
  await button(page, "Dismiss").click();
  await button(page, "Reopen").click();
  await expect(button(page, "Resolve")).toBeVisible();
  await checkAppearance(page, "inbox-missing");
  await button(page, "Ask it yourself to see why").click();
  await expect(page.getByText("What the LLM read")).toBeVisible();

  await page.locator("input[type=file]").setInputFiles(file("wifi.md", wifi));
  await expect(page.getByText("wifi.md is ready.")).toBeVisible();
  await button(page, "Ask again").click();
  await expect(group(page, "Now")).toContainText(wifi);
  await expect(group(page, "Before")).toContainText("No answer was found");
  await button(page, "Resolve").click();
  await page.getByLabel("Expected phrase").fill("fridge");
  await checkAppearance(page, "inbox-resolve");
  await page.keyboard.press("Enter");

  await link(page, "Run the tests").click();
  await button(page.getByRole("dialog"), "Run").click();
  await button(page, "All runs").click();
  await checkAppearance(page, "inbox-runs");
});

test("L10: a passage that the widget missed is found, and answered from @long", async ({ page, open }) => {
  const question = "Where can I park my bike before I travel?";
  const admin = await newHandbook("missed", { retrieval: { mode: "SEARCH_MODE_KEYWORD" } });
  answerWith(bicycles);
  await open("/kbs/handbook/chat", { tenant: admin });
  await link(page, "Widget").click();
  await page.getByRole("combobox", { name: "Search" }).focus();
  await button(page, "Chat").click();
  await ask(page, question);
  await button(page, "Not helpful").click();
  await expect(button(page, "Share this answer with the editors")).toBeVisible();
  await checkAppearance(page, "inbox-widget-share");
  await button(page, "Share this answer with the editors").click();
  await expect(page.getByText("The answer was shared.")).toBeVisible();

  await open(inbox, { tenant: admin });
  await expect(page.getByRole("listitem")).toContainText("1 report · Unanswered 1 time");
  await link(page, question).click();
  await page.getByLabel("Words that the document uses").fill("bicycles");
  await button(page, "Find the passage").click();
  await expect(page.getByText("the search for the question missed it")).toBeVisible();
  await checkAppearance(page, "inbox-missed");

  await button(page, "Answer from this passage").click();
  await expect(page.getByRole("checkbox", { name: "office.md" })).toBeChecked();
  await expect(page.getByRole("dialog")).toContainText("Taxis are not refunded.");
  await page.getByRole("textbox", { name: "Answer", exact: true }).fill(bicycles);
  await expect(page.getByRole("dialog").getByRole("textbox", { name: "Question" })).toBeEmpty();
  await checkAppearance(page, "inbox-verify");
  await button(page, "Use these words").click();
  await button(page, "Verify and save").click();
  await expect(page.getByText("is ready.")).toBeVisible();
  await button(page, "Ask again").click();
  await expect(group(page, "Now")).toContainText(bicycles);

  // Rewriting the answer from another document adds that source, and so its access rule.
  await page.getByLabel("Words that the document uses").fill("trains");
  await button(page, "Find the passage").click();
  await button(page, "Answer from this passage").click();
  await expect(page.getByRole("checkbox", { name: "office.md" })).toBeChecked();
  await expect(page.getByRole("checkbox", { name: "travel.md" })).toBeChecked();
  await expect(link(page, "Read travel.md in a new tab")).toHaveAttribute(
    "href",
    "/console/kbs/handbook/documents/travel.md",
  );
  await checkAppearance(page, "inbox-rewrite");

  const spec = { knowledgeBase: "handbook", documentId: "office.md", displayName: "office.md" };
  await admin.call("DocumentService/CreateDocument", { spec, text: "Bicycles stand in the cellar." });
  await admin.processed("handbook");
  await open(inbox, { tenant: admin });
  await expect(link(page, "1 verified answer needs a review")).toBeVisible();
  await checkAppearance(page, "inbox-list");
});

test("L10: an editor learns why a restricted document closes a tab @long", async ({ page, open }) => {
  const admin = await newHandbook("locked");
  const spec = { knowledgeBase: "handbook", documentId: "pay.md", access: { allow: [{ principals: ["group:hr"] }] } };
  await admin.call("DocumentService/CreateDocument", { spec, text: "Salaries rise in May." });

  await open(inbox, { tenant: server.caller("locked", "editor") });
  for (const tab of ["Top queries", "Test questions", "Test runs"]) {
    await link(page, tab).click();
    await expect(page.getByText(`You may not see the ${tab}`)).toBeVisible();
  }
});

test("L10: users are told of the answer log before they ask @long", async ({ page, open }) => {
  const admin = await newHandbook("logged");
  await open(inbox, { tenant: admin });
  await link(page, "Choose what is logged, and who can review").click();
  await button(page, "Change review").click();
  await page.getByRole("radio", { name: "Anonymous" }).check();
  await checkAppearance(page, "inbox-settings");
  await button(page, "Save").click();
  await expect(page.getByText("The answer log is anonymous")).toBeVisible();

  for (const path of ["/home", "/kbs/handbook/chat"]) {
    await open(path, { tenant: admin });
    await expect(page.getByRole("note")).toContainText("for 30 days, without your name");
    await ask(page, hotelQuestion);
  }
  await checkAppearance(page, "inbox-notice");

  await link(page, "Widget").click();
  await page.getByRole("combobox", { name: "Search" }).fill(hotelQuestion);
  await page.getByRole("option", { name: "Ask AI" }).click();
  await expect(page.getByRole("note")).toContainText("without your identity");
  await checkAppearance(page, "inbox-widget-notice");
  await button(page, "Send").click();
  await expect(button(page, "Not helpful")).toBeVisible();

  await open(`${inbox}?show=log`, { tenant: admin });
  await expect(page.getByRole("listitem").filter({ hasText: "Anonymous" })).toHaveCount(3);
  await checkAppearance(page, "inbox-log");
});
