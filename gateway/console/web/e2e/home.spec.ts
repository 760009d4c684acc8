import type { Locator, Page } from "@playwright/test";
import { type Caller, checkAppearance, expect, markup, Server, test } from "./harness";
import { button, confirm } from "./harness/controls";
import { cite, Model } from "./harness/model";
import { buildPdf } from "./harness/pdf";

const hotels = "Hotels are refunded up to 130 euros a night.";
const laptops = "A lost laptop is replaced within two working days.";
const travelPolicy = buildPdf([
  ["Travel policy", "Ask your manager to approve a trip before you book it."],
  ["Expenses", hotels, "Submit your receipts within 30 days."],
]);

const model = new Model();
let server: Server;

test.beforeAll(async () => {
  server = await new Server({ answers: { ...(await model.start()), rewrite: "rules" } }).start();
  model.answer = (prompt) => {
    const fact = /laptop[^\n]*\?/.test(prompt) ? laptops : hotels;
    return [prompt.includes(fact) ? cite(prompt, fact) : "NO_ANSWER"];
  };
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

/** Returns the admin of a new tenant with two knowledge bases. */
async function newTeam(tenant: string): Promise<Caller> {
  const admin = server.caller(tenant);
  await admin.kb("handbook", { "travel.pdf": travelPolicy }, { displayName: "Handbook" });
  await admin.kb("it", { "laptops.md": `# Laptops\n\n${laptops}` }, { displayName: "IT help" });
  return admin;
}

async function ask(page: Page, question: string): Promise<void> {
  await page.getByLabel("Question", { exact: true }).fill(question);
  await page.keyboard.press("Enter");
  await expect(button(page.getByRole("article").last(), "Helpful")).toBeVisible();
}

test("M6: a reader asks all knowledge bases, reopens the conversation and deletes it @long", async ({ page, open }) => {
  const admin = await newTeam("acme");
  await open("/", { tenant: server.caller("acme", "viewer") });
  await expect(page.getByText("that you may read in 2 knowledge bases")).toBeVisible();
  await expect(page.getByRole("navigation", { name: "Sections" })).toHaveCount(0);
  await checkAppearance(page, "home");

  const log = page.getByRole("log");
  const history = page.getByRole("navigation", { name: "Conversations" });
  await ask(page, "How much is refunded for hotels?");
  await ask(page, `What if I lose my laptop ${markup}?`);
  await expect(history.getByRole("listitem")).toHaveText([/^How much is refunded for hotels\?/]);

  await page.reload();
  await expect(log.getByRole("article")).toContainText([hotels, laptops]);
  await log.getByRole("button", { name: "Citation 1: travel.pdf" }).click();
  const cited = page.getByRole("complementary", { name: "Cited passage" });
  await expect(cited.locator(".pdf-page mark").first()).toBeInViewport();
  await expect(cited.getByRole("link")).toHaveCount(0);
  await checkAppearance(page, "home-cited");

  // A phone shows one pane at a time.
  await page.setViewportSize({ width: 390, height: 800 });
  await expect(log).toBeHidden();
  await button(cited, "Close").click();
  await expect(page.getByLabel("Question", { exact: true })).toBeInViewport({ ratio: 1 });
  await checkAppearance(page, "home-conversation");
  await page.setViewportSize({ width: 390, height: 800 });
  await button(page, "Your conversations").click();
  await checkAppearance(page, "home-history");

  await history.getByRole("link", { name: "New conversation" }).click();
  await expect(log.getByRole("article")).toHaveCount(0);
  await admin.call("DocumentService/UpdateDocument", {
    document: { name: "knowledgeBases/it/documents/laptops.md", access: { allow: [{ principals: ["group:it"] }] } },
    updateMask: "access",
  });
  await history.getByRole("link", { name: /^How much/ }).click();
  // The LLM was also given that document for the first question, although the answer does not cite it.
  await expect(log.getByText("This answer is not available.")).toHaveCount(2);
  await expect(log).not.toContainText(laptops);

  const address = page.url();
  await history.getByRole("button", { name: /^Delete How much/ }).click();
  await confirm(page, "Delete");
  await expect(history.getByRole("listitem")).toHaveCount(0);
  await expect(log.getByRole("article")).toHaveCount(0);
  await page.goto(address);
  await expect(log).toContainText("The conversation was not found.");
});

test("M6: the box searches and answers from more knowledge bases than one call can name @long", async ({
  page,
  open,
}) => {
  const admin = await newTeam("large");
  for (let i = 10; i < 26; i++) {
    await admin.kb(`archive-${i}`, { "minutes.md": `The board met in room ${i}.` });
  }
  await open("/", { tenant: server.caller("large", "viewer") });

  await page.getByLabel("Question", { exact: true }).fill("What if I lose my laptop?");
  await button(page, "Search").click();
  const best = page.getByRole("article", { name: "Result 1", exact: true });
  await expect(best).toContainText("IT help");
  await best.getByRole("button", { name: "Laptops" }).click();
  await expect(page.getByRole("complementary").locator("mark").last()).toContainText(laptops);

  await button(page, "Ask").click();
  await expect(page.getByRole("log")).toContainText(laptops);
});

test("M6: without an LLM the home page searches @long", async ({ page, open, admin, server: plain }) => {
  const reader = plain.caller(admin.tenant, "viewer");
  await open("/", { tenant: reader });
  await expect(page.getByText("There is nothing to search yet")).toBeVisible();

  await admin.kb("handbook", { "travel.pdf": travelPolicy, "laptops.md": `# Laptops\n\n${laptops} ${markup}` });
  await page.reload();
  await page.getByLabel("Question", { exact: true }).fill("hotels and laptops");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("region", { name: "Search results" })).toContainText(hotels);
  await expect(button(page, "Ask")).toHaveCount(0);
  await checkAppearance(page, "home-search");
});

test("M6: an admin sets how long conversations are kept @long", async ({ page, open }) => {
  await open("/home", { tenant: await newTeam("brief") });
  await ask(page, "How much is refunded for hotels?");
  await expect(page.getByText("deleted after 30 days")).toBeVisible();

  await page.getByRole("link", { name: "Access" }).click();
  await page.getByRole("link", { name: "Conversations" }).click();
  await button(page, "Change retention").click();
  await page.getByLabel("Days to keep").fill("0");
  await checkAppearance(page, "access-conversations");
  await confirm(page, "Save");
  await expect(page.getByText("Conversations are not saved.")).toBeVisible();

  // Chat still works, and the tab holds the turns.
  await page.getByRole("link", { name: "Home" }).click();
  await expect(page.getByRole("log")).toBeVisible();
  await expect(page.getByRole("navigation", { name: "Conversations" })).toHaveCount(0);
  await ask(page, "How much is refunded for hotels?");
  await expect(page).toHaveURL(/\/home$/);
});

test("M6: the hosted page of a public key shows a cited PDF as pages @long", async ({ page }) => {
  const admin = await newTeam("public");
  const { apiKey } = await admin.call("AccessService/CreatePublicKey", { knowledgeBase: "handbook" });
  await page.goto(`${server.url}/share/${apiKey.publicKey.key}`);
  await page.getByRole("combobox").fill("hotels refunded");
  await page.getByRole("option").first().click();

  const viewer = page.getByRole("dialog");
  await expect(viewer.locator(".pdf-page mark").first()).toBeInViewport();
  await checkAppearance(page, "public-pdf");

  const cited = await viewer.getByRole("status").innerText();
  await button(viewer, cited.includes("1 /") ? "Next page" : "Previous page").click();
  await expect(viewer.getByRole("status")).not.toHaveText(cited);
  await button(viewer, "Show as text").click();
  await expect(viewer.locator("mark").filter({ hasText: hotels })).toBeVisible();
  await expect(viewer.locator("canvas")).toHaveCount(0);
});

test("J3: on a phone, a cited PDF opens as text, and its page at a readable size @long", async ({ page, open }) => {
  const admin = await newTeam("phone");
  await page.setViewportSize({ width: 390, height: 800 });

  async function expectReadable(viewer: Locator): Promise<void> {
    await expect(viewer.locator(".prose mark").filter({ hasText: hotels })).toBeInViewport({ ratio: 1 });

    await button(viewer, "Show pages").click();
    const line = viewer.locator(".pdf-page mark").first();
    const lineHeight = async (): Promise<number | undefined> => (await line.boundingBox())?.height;
    await expect(line).toBeInViewport();
    expect(await lineHeight()).toBeGreaterThan(16);

    await button(viewer, "Fit width").click();
    await expect.poll(lineHeight).toBeLessThan(12);
  }

  await open("/home", { tenant: admin });
  await ask(page, "How much is refunded for hotels?");
  await button(page, "Citation 1: travel.pdf").click();
  await expectReadable(page.getByRole("complementary", { name: "Cited passage" }));

  const { apiKey } = await admin.call("AccessService/CreatePublicKey", { knowledgeBase: "handbook" });
  await page.goto(`${server.url}/share/${apiKey.publicKey.key}`);
  await page.getByRole("combobox").fill("hotels refunded");
  await page.getByRole("option").first().click();
  await expectReadable(page.getByRole("dialog"));
});

test("M7: feedback goes only to a knowledge base that contributed, or that the user chose @long", async ({
  page,
  open,
}) => {
  const admin = await newTeam("feedback");
  await open("/home", { tenant: admin });
  const count = async (knowledgeBase: string) =>
    (await admin.call("SearchService/ListFeedback", { knowledgeBase })).feedback?.length ?? 0;

  const { answer } = model;
  model.answer = () => ["NO_ANSWER"];
  try {
    await page.getByLabel("Question", { exact: true }).fill("Which symptoms does diabetes cause?");
    await page.keyboard.press("Enter");
    await expect(page.getByRole("article").getByText("do not answer the question")).toBeVisible();
    await expect(page.getByRole("group", { name: "Closest passages" })).toHaveCount(0);
    await expect(button(page, "Helpful")).toHaveCount(0);
    await button(page, "Not helpful").click();
    await page.getByLabel("The answer is missing or incomplete").check();
    await expect(button(page, "Send feedback")).toBeDisabled();
    await page.getByLabel("Where should the answer be?").selectOption("handbook");
    await page.getByLabel("Share this answer").check();
    await confirm(page, "Send feedback");
    expect([await count("handbook"), await count("it")]).toEqual([1, 0]);

    await page.goto(`${server.url}/console/home`);
    await ask(page, "When is a lost laptop replaced?");
    await button(page, "Not helpful").click();
    await page.getByLabel("The answer is missing or incomplete").check();
    await confirm(page, "Send feedback");
    await expect.poll(() => count("it")).toBe(1);
    expect(await count("handbook")).toBe(1);
  } finally {
    model.answer = answer;
  }
});
