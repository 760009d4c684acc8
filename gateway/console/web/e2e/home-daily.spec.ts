import type { Locator, Page } from "@playwright/test";
import { type Caller, checkAppearance, duringOutage, expect, markup, Server, test } from "./harness";
import { button } from "./harness/controls";
import { cite, Model } from "./harness/model";

const hotels = "Hotels are refunded up to 130 euros a night.";
const trains = "Trains are refunded in second class.";
const laptops = "A lost laptop is replaced within two working days.";
const hotelQuestion = "How much is refunded for hotels?";

const model = new Model();
let server: Server;
let prompts: string[];

test.beforeAll(async () => {
  server = await new Server({ answers: { ...(await model.start()), rewrite: "rules" } }).start();
});

test.beforeEach(() => {
  prompts = [];
  model.answer = (prompt) => {
    prompts.push(prompt);
    const fact = [hotels, laptops].find((each) => prompt.includes(each));
    return [fact ? cite(prompt, fact) : "NO_ANSWER"];
  };
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

/** Returns the admin of a new tenant with two knowledge bases, one of which has a starter question. */
async function newTeam(tenant: string): Promise<Caller> {
  const admin = server.caller(tenant);
  const config = { assistant: { starterQuestions: hotelQuestion } };
  await admin.kb("handbook", { "travel.md": `# Travel\n\n${hotels} ${trains}` }, { displayName: "Handbook", config });
  await admin.kb("it", { "laptops.md": `# Laptops\n\n${laptops}` }, { displayName: "IT help for laptops and phones" });
  return admin;
}

function box(page: Page): Locator {
  return page.getByLabel("Question", { exact: true });
}

/** Has the LLM write one sentence, and the next only after the returned function was called. */
function pauseModel(): () => void {
  let resume = (): void => undefined;
  const resumed = new Promise<void>((resolve) => {
    resume = resolve;
  });

  model.answer = async function* (prompt) {
    yield `${cite(prompt, hotels)} Trains`;
    await resumed;
    yield cite(prompt, trains).replace("Trains", "");
  };
  return resume;
}

/** Checks the keys and the length limit of a question box. */
async function checkBox(page: Page, field: Locator): Promise<void> {
  // Chromium marks the Enter of an input method as composing. Safari only gives it the key code 229.
  await field.fill("ホテル");
  await field.dispatchEvent("keydown", { key: "Enter", isComposing: true });
  await field.dispatchEvent("keydown", { key: "Enter", keyCode: 229 });
  await page.keyboard.press("Shift+Enter");
  await expect(field).toHaveValue("ホテル\n");

  // Each of these characters takes three of the 8,192 bytes.
  const tooLong = "円".repeat(2740);
  await field.clear();
  await page.keyboard.insertText(tooLong);
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert").filter({ hasText: "too long" })).toContainText("10");
  await expect(field).toHaveValue(tooLong);
  expect(prompts).toEqual([]);

  const long = `${"I travel to the fair next week.\n".repeat(240)}${hotelQuestion}`;
  await field.clear();
  await page.keyboard.insertText(long);
  await page.keyboard.press("Enter");
  await expect(page.getByRole("log")).toContainText(hotels);
  expect(prompts.at(-1)).toContain(long);
}

test("M6: an answer survives a reload, and Stop stops the LLM", async ({ page, open }) => {
  await newTeam("reload");
  await open("/home", { tenant: server.caller("reload", "viewer") });
  const log = page.getByRole("log");

  const resume = pauseModel();
  await button(page, hotelQuestion).click();
  await expect(log).toContainText(hotels);
  await page.reload();
  await expect(log).toContainText(hotels);
  await expect(log).toContainText("Writing the answer");
  resume();
  await expect(log).toContainText(trains);
  await expect(button(log, "Helpful")).toBeVisible();

  for (const reloads of [false, true]) {
    pauseModel();
    await box(page).fill(`And hotels ${reloads ? "abroad" : "at home"}?`);
    await page.keyboard.press("Enter");
    const turn = log.getByRole("article", { name: reloads ? "abroad" : "at home" });
    await expect(turn).toContainText(hotels);
    if (reloads) await page.reload();

    await expect(turn).toContainText(hotels);
    expect(model.openRequests).toBe(1);
    await button(page, "Stop").click();
    await expect(turn).toContainText("Stopped.");
    await expect.poll(() => model.openRequests).toBe(0);
  }
});

test("M6: Stop also works before the server has replied @long", async ({ page, open }) => {
  const admin = await newTeam("early");
  await open("/home", { tenant: admin });
  pauseModel();

  await page.route("**/Ask", async (route) => {
    await button(page, "Stop").click();
    await route.continue();
  });
  const canceled = page.waitForResponse("**/CancelTurn");
  await button(page, hotelQuestion).click();
  await canceled;

  const conversationId = page.url().split("/").at(-1);
  const read = async () => (await admin.call("ConversationService/GetConversation", { conversationId })).turns[0];
  await expect.poll(read).not.toHaveProperty("inProgress");
  await expect.poll(() => model.openRequests).toBe(0);
});

test("M6: after a crash of the server, an unfinished answer can be asked again @long", async ({ page, open }) => {
  await open("/home", { tenant: await newTeam("crash") });
  const log = page.getByRole("log");
  const resume = pauseModel();
  await button(page, hotelQuestion).click();
  await expect(log).toContainText(hotels);

  await duringOutage(page, server);
  resume();
  await button(log, "Ask again").click();
  await expect(log).toContainText(trains);
});

test("M6: a reader chooses knowledge bases, and gets their starter questions @long", async ({ page, open }) => {
  const admin = await newTeam("choice");
  const access = { allow: [{ principals: ["group:board"] }] };
  const spec = { knowledgeBase: "it", displayName: "layoffs.md", access };
  await admin.call("DocumentService/CreateDocument", { spec, text: "The help desk closes." });
  await admin.processed("it");
  await admin.call("SearchService/Search", { knowledgeBase: "it", query: "What is my colleague's salary?" });

  await open("/home", { tenant: server.caller("choice", "viewer") });
  const starters = page.getByRole("group", { name: "Starter questions" }).getByRole("button");
  await expect(starters).toHaveText([hotelQuestion, "Summarize “Laptops”"]);
  await checkAppearance(page, "home-starters");

  await starters.last().click();
  await expect(page.getByRole("log")).toContainText(laptops);
  await page.getByRole("link", { name: "New conversation" }).click();

  await page.getByRole("button", { name: "Search in: All knowledge bases" }).click();
  await page.getByRole("checkbox", { name: "IT help" }).check();
  await expect(starters).toHaveText(["Summarize “Laptops”"]);
  await checkAppearance(page, "home-chooser");

  await page.reload();
  await expect(page.getByRole("button", { name: "Search in: IT help" })).toBeVisible();
  await box(page).fill("refunded hotels and laptops");
  await button(page, "Search").click();
  await expect(page.getByRole("article")).toContainText([laptops]);
  await expect(page.getByRole("region", { name: "Search results" })).not.toContainText(hotels);

  await button(page, "Ask").click();
  await expect(page.getByRole("log")).toContainText(laptops);
  expect(prompts.join()).not.toContain(hotels);
});

test("M6: the box has several lines, cuts nothing, and leaves Enter to an input method @long", async ({
  page,
  open,
}) => {
  await open("/home", { tenant: await newTeam("box") });
  const height = async (): Promise<number> => (await box(page).boundingBox())?.height ?? 0;
  const empty = await height();
  await box(page).fill("1\n2\n3\n4\n5");
  await expect.poll(height).toBeGreaterThan(empty * 1.5);

  await checkBox(page, box(page));
  await expect(page.getByRole("log").getByText(hotels).first()).toBeInViewport();
  await box(page).fill("A long text. ".repeat(700));
  await checkAppearance(page, "home-too-long");
});

test("M5: so does the box of the widget @long", async ({ page }) => {
  const admin = await newTeam("widget");
  const { apiKey } = await admin.call("AccessService/CreatePublicKey", {
    knowledgeBase: "handbook",
    limits: { answersPerDay: 10 },
  });
  await page.goto(`${server.url}/share/${apiKey.publicKey.key}`);
  await page.getByRole("combobox").fill("hotels");
  await button(page, "Chat").click();

  await checkBox(page, page.getByRole("textbox", { name: "Ask a question" }));
});

test("M6: feedback has a reason, and shows the answer only with consent @long", async ({ page, open }) => {
  const admin = await newTeam("reasons");
  await open("/home", { tenant: server.caller("reasons", "viewer") });
  const dialog = page.getByRole("dialog");

  for (const shares of [false, true]) {
    await box(page).fill(shares ? hotelQuestion : "Are hotels refunded?");
    await page.keyboard.press("Enter");
    const turn = page.getByRole("article", { name: shares ? hotelQuestion : "Are hotels refunded?" });
    await button(turn, "Not helpful").click();
    await expect(button(dialog, "Send feedback")).toBeDisabled();

    await dialog.getByLabel("The answer is wrong or out of date").check();
    await dialog.getByLabel("Details").fill(`It is 150 now ${markup}`);
    await expect(dialog.getByLabel("Share this answer")).not.toBeChecked();
    if (shares) {
      await dialog.getByLabel("Share this answer").check();
      await checkAppearance(page, "home-feedback");
    }
    await button(dialog, "Send feedback").click();
    await expect(button(turn, "Not helpful")).toHaveAttribute("aria-pressed", "true");
    await page.reload();
    await expect(button(turn, "Not helpful")).toHaveAttribute("aria-pressed", "true");
  }

  await open("/kbs/handbook/quality/feedback", { tenant: admin });
  const rows = page.getByRole("listitem").filter({ hasText: `It is 150 now ${markup}` });
  await expect(rows).toHaveCount(2);
  await rows.last().getByRole("link").click();
  await expect(page.getByText("The answer is not available.")).toBeVisible();
  await page.goBack();
  await page.getByRole("link", { name: hotelQuestion }).click();
  await expect(page.getByRole("region", { name: hotelQuestion })).toContainText(hotels);

  await admin.call("DocumentService/DeleteDocument", { name: "knowledgeBases/handbook/documents/travel.md" });
  await page.reload();
  await expect(page.getByText("The answer is not available.")).toBeVisible();
});

test("M6: on a phone, tabs take one row that shows the current one @long", async ({ page, open }) => {
  await page.setViewportSize({ width: 390, height: 800 });
  await open("/access/audit", { tenant: server.caller("tabs") });
  const tabs = page.getByRole("navigation", { name: "Access and audit" });
  await expect(tabs.getByRole("link", { name: "Audit log" })).toBeInViewport({ ratio: 1 });

  for (const row of [tabs, page.getByRole("navigation", { name: "Sections" })]) {
    const tops = await row.getByRole("link").evaluateAll((links) => links.map((a) => a.getBoundingClientRect().top));
    expect(new Set(tops).size).toBe(1);
  }

  await tabs.getByRole("link", { name: "API keys" }).click();
  await expect(page).toHaveURL(/access\/keys$/);
  await checkAppearance(page, "access-tabs");
});

test("M6: a reader edits, regenerates, renames and finds a conversation @long", async ({ page, open }) => {
  await newTeam("edits");
  await open("/home", { tenant: server.caller("edits", "viewer") });
  const log = page.getByRole("log");
  const questions = log.locator(".chat-question");
  const history = page.getByRole("navigation", { name: "Conversations" });

  for (const question of ["What about hotels?", "And hotels abroad?"]) {
    await box(page).fill(question);
    await page.keyboard.press("Enter");
    await expect(button(log.getByRole("article", { name: question }), "Regenerate")).toBeVisible();
  }

  await button(log, "Edit").first().click();
  await expect(log).toContainText("deletes 1 later question");
  await checkAppearance(page, "home-edit");
  await page.getByLabel("Edited question").press("Escape");
  await expect(button(log, "Edit").first()).toBeFocused();

  // An edit that does not reach the server discards nothing.
  await page.keyboard.press("Enter");
  await page.getByLabel("Edited question").fill(hotelQuestion);
  await page.route("**/Ask", (route) => route.fulfill({ body: "" }));
  await page.keyboard.press("Enter");
  await expect(questions).toHaveCount(3);
  await page.unroute("**/Ask");
  await button(log, "Try again").click();
  await expect(questions).toHaveText([hotelQuestion]);
  await expect(button(log, "Regenerate")).toBeVisible();

  // Nor does an attempt that the LLM fails to answer.
  model.answer = () => [];
  await button(log, "Regenerate").click();
  await expect(button(log, "Try again")).toBeVisible();
  await expect(questions).toHaveCount(2);

  model.answer = (prompt) => [cite(prompt, trains)];
  await button(log, "Try again").click();
  await expect(log).toContainText(trains);

  await button(history, `Rename ${hotelQuestion}`).click();
  await page.getByLabel("Title").fill("Trip to Lyon");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("dialog")).toBeHidden();

  await page.reload();
  await expect(questions).toHaveText([hotelQuestion]);
  await expect(log).toContainText(trains);

  await history.getByRole("searchbox").fill("abroad");
  await expect(history.getByRole("status")).toHaveText("0 conversations found");
  await history.getByRole("searchbox").fill("second class");
  await expect(history.getByRole("listitem")).toContainText(`Trip to Lyon${trains}`);

  await page.setViewportSize({ width: 390, height: 900 });
  await button(page, "Your conversations").click();
  await checkAppearance(page, "home-found");
});

test("M6: an answer stays until its regeneration has written something @long", async ({ page, open }) => {
  await open("/home", { tenant: await newTeam("regenerate") });
  const log = page.getByRole("log");
  await button(page, hotelQuestion).click();
  await expect(button(log, "Regenerate")).toBeVisible();

  let resume = (): void => undefined;
  model.answer = async function* (prompt) {
    await new Promise<void>((resolve) => {
      resume = resolve;
    });
    yield cite(prompt, trains);
  };

  await button(log, "Regenerate").click();
  await expect.poll(() => model.openRequests).toBe(1);
  await button(page, "Stop").click();
  await expect(log).toContainText(hotels);
  await expect.poll(() => model.openRequests).toBe(0);

  await button(log, "Ask again").click();
  await expect.poll(() => model.openRequests).toBe(1);
  await page.reload();
  await expect(log).toContainText(hotels);
  resume();
  await expect(log).toContainText(trains);
  await expect(log.locator(".chat-question")).toHaveCount(1);
});

test("L3: an answer keeps contact links, and says what it leaves open @long", async ({ page, open }) => {
  const admin = server.caller("contacts");
  const html = '<p>About salary, <a href="tel:+123456">call</a> or <a href="mailto:hr@a.example">write</a> to us.</p>';
  await admin.kb("handbook", { "salary.html": html });
  model.answer = () => ["Please [call](tel:+123456) or [write](mailto:hr@a.example) [1]. Bonus: NO\\_ANSWER"];

  await open("/home", { tenant: admin });
  await box(page).fill("Whom do I call about salary and bonus?");
  await page.keyboard.press("Enter");

  const log = page.getByRole("log");
  await expect(log.locator('a[href="tel:+123456"], a[href="mailto:hr@a.example"]')).toHaveCount(2);
  await expect(log).toContainText("Bonus: (no answer)");
  await expect(log).toContainText("only a part of the question");
});
