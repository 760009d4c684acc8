import type { Page } from "@playwright/test";
import { type Caller, checkAppearance, duringOutage, expect, markup, tabTo, test } from "./harness";

const knowledgeBase = "office";
const documents = {
  "hours.txt": "The office is open from nine to five.",
  "parking.txt": "Bicycles stand in the yard behind the office.",
};
const byWords = { mode: "SEARCH_MODE_KEYWORD" };

const say = (who: Caller, feedback: object) => who.call("SearchService/GiveFeedback", { knowledgeBase, feedback });
const press = (page: Page, name: string, role: "button" | "link" = "button") =>
  tabTo(page.getByRole(role, { name, exact: true }).last(), "Enter");
const row = (page: Page, name: string | RegExp) => page.getByRole("row", { name });

test("C8 J1: use, content and unanswered questions; a viewer sees no questions @long", async ({
  page,
  server,
  admin,
  open,
}) => {
  await admin.kb(knowledgeBase, { ...documents, "broken.png": Buffer.from("89504e470d0a1a0a0000", "hex") });
  await open("/kbs/office/quality");
  await expect(page.getByText("No searches in this period")).toBeVisible();
  for (const query of ["office open", "bicycles", "yard", "Zebras?", "zebras"]) {
    await admin.call("SearchService/Search", { knowledgeBase, query, retrieval: byWords });
  }
  await say(admin, { query: markup, kind: "FEEDBACK_KIND_MISSING" });
  await press(page, "Refresh");
  await expect(page.getByRole("definition")).toHaveText(["5", "40%", /s$/, "1.0 of 5"]);
  await expect(row(page, /^ready 2 2 /)).toBeVisible();
  await expect(page.getByText("1 document is not indexed.")).toBeVisible();
  await tabTo(page.getByLabel("Period"), "ArrowDown");
  await page.reload();
  await expect(page.locator("canvas")).toHaveCount(2);
  await checkAppearance(page, "quality");
  await page.getByRole("img", { name: "Searches over time" }).hover();
  await expect(page.getByText(/^Day .*: 0 · 0$/)).toBeVisible();
  await tabTo(page.getByText("Show as table").first(), "Enter");
  await expect(page.getByRole("figure").getByRole("row")).toHaveCount(31);
  await expect(row(page, / 5 2$/)).toBeVisible();

  await press(page, "Inbox", "link");
  await expect(page.getByRole("listitem")).toContainText([`${markup}1 report`, "Zebras?Unanswered 2 times"]);
  await checkAppearance(page, "quality-inbox");
  await press(page, markup, "link");
  await press(page, "Dismiss");
  await expect(page.getByText("This question is dismissed.")).toBeVisible();
  await checkAppearance(page, "quality-dismissed");
  await press(page, "Back to the inbox");
  await expect(page.getByRole("listitem")).toHaveText([/^Zebras/]);
  await press(page, "Zebras?", "link");
  await press(page, "Resolve");
  await expect(page.getByRole("textbox", { name: "Question" })).toHaveValue("Zebras?");
  await press(page, "Resolve");
  await expect(page.getByRole("alert")).toContainText("requires an expected document");

  await open("/kbs/office/quality/unanswered", { tenant: server.caller(admin.tenant, "viewer") });
  await expect(page.getByRole("heading", { name: "Index health" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Inbox" })).toBeHidden();
});

test("C6 J1: feedback becomes test questions, which are edited and deleted @long", async ({ page, admin, open }) => {
  await admin.kb(knowledgeBase, documents);
  await say(admin, { query: "Where do bikes go?", document: "parking.txt", chunk: 0, kind: "FEEDBACK_KIND_RIGHT" });
  await say(admin, { query: markup, comment: markup, document: "hours.txt", rating: 4 });
  await say(admin, { query: "Is there lunch?", document: "hours.txt", kind: "FEEDBACK_KIND_WRONG" });
  await open("/kbs/office/quality/feedback");
  await expect(page.getByRole("listitem")).toHaveText([/lunch/]);
  await page.getByLabel("Show").selectOption("Rated helpful");
  await page.reload();
  await expect(page.getByRole("listitem")).toHaveText([/4 of 5/, /bikes/]);

  await press(page, "Test questions", "link");
  await press(page, `Add ${markup}`);
  const set = page.getByRole("region", { name: "Test questions" }).getByRole("listitem");
  await expect(set).toHaveCount(1);
  await checkAppearance(page, "quality-questions");
  await press(page, "Add all");
  await press(page, "Edit Where do bikes go?");
  await page.reload();
  await tabTo(page.getByLabel("Filter by name"), "z");
  await expect(page.getByText("No matching documents.")).toBeVisible();
  await page.keyboard.press("Backspace");
  await tabTo(page.getByLabel("hours.txt"), "Space");
  await tabTo(page.getByLabel("Expected phrase"));
  await checkAppearance(page, "quality-question");
  await page.keyboard.type("the yard\n");
  await expect(page.getByRole("dialog")).toBeHidden();
  await press(page, `Delete ${markup}`);
  await checkAppearance(page, "quality-delete");
  await press(page, "Delete");
  await expect(set).toHaveText([/Expects “the yard” in hours.txt or parking.txt/]);
});

test("C6 J1: runs by setting and by revision, one of them through a restart @long", async ({
  page,
  server,
  admin,
  open,
}) => {
  await admin.kb(knowledgeBase, documents);
  const questions = [
    { query: "When is the office open?", documents: [{ id: "hours.txt" }] },
    { query: "bike parking", documents: [{ id: "parking.txt" }] },
    { query: "What is for lunch?", phrase: "soup" },
  ];
  await admin.call("QualityService/SetTestQuestions", {
    knowledgeBase,
    questions: [...questions, { query: "cycling", phrase: "yard" }],
  });
  const run = (retrieval = {}) => admin.call("QualityService/CreateTestRun", { knowledgeBase, retrieval });
  await run();
  await run(byWords);
  await admin.call("DocumentService/CreateDocument", { spec: { knowledgeBase }, text: "There is soup for lunch." });
  await admin.processed(knowledgeBase);
  await run();

  await open("/kbs/office/quality/runs");
  await press(page, "Test the search");
  await page.reload();
  await tabTo(page.getByLabel("Mode"), "End");
  await tabTo(page.getByLabel("Label"));
  await page.keyboard.insertText(markup);
  await checkAppearance(page, "quality-new-run");
  await duringOutage(page, server, () => page.keyboard.press("Enter"));
  await expect(page.getByRole("heading", { name: `Run 4: ${markup}` })).toBeVisible();
  await expect(row(page, /^cycling \d worse not found$/)).toBeVisible();
  await tabTo(page.getByLabel("Compare with"), "End");
  await page.reload();
  await expect(row(page, "What is for lunch? not found better 1")).toBeVisible();
  await checkAppearance(page, "quality-run");

  await press(page, "All runs");
  await expect(page.locator("canvas")).toHaveCount(2);
  await checkAppearance(page, "quality-runs");
  await tabTo(page.getByLabel("Filter by setting"), "End");
  await page.reload();
  await expect(row(page, /^Run \d/)).toHaveText([/^Run 3Hybrid.*100%/, /^Run 1Hybrid.*75%/]);
});

test("C6 B4: a run beyond the limit of vector operations says so @long", async ({ page, server, open }) => {
  await server.operator().call("TenantAdminService/CreateTenant", { tenantId: "small", tier: "starter" });
  const tenant = server.caller("small");
  await tenant.kb(knowledgeBase, documents);
  const questions = Array.from({ length: 200 }, (_, i) => ({ query: `office ${i}`, phrase: "nine" }));
  await tenant.call("QualityService/SetTestQuestions", { knowledgeBase, questions });
  // Uses up what the tenant has saved.
  await tenant.call("QualityService/CreateTestRun", { knowledgeBase });
  await open("/kbs/office/quality/runs?new=run", { tenant });
  await press(page, "Run");
  await expect(page.getByRole("alert")).toContainText(/A fallback search method was used for \d+ questions/);
});
