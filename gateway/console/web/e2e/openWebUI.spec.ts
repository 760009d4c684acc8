import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Locator, type Page, test } from "@playwright/test";
import { cite, Model } from "./harness/model";
import { OpenWebUI, packages, password, Recorder } from "./harness/openWebUI";
import { Caller, root, Server } from "./harness/server";

// deploy/e2e/open_webui_test.go runs this file in a network namespace.

const [ann, bob, eve] = ["ann@example.com", "bob@example.com", "eve@example.com"];

const hotelRule = "Hotels are refunded up to 130 euros a night.";
const bonus = "The bonus of Ann is 9,000 euros."; // only Ann may read it
const files = { "bill.txt": "The Heron Inn billed 412 euros.", "letter.txt": "We offer a severance of 48,500 euros." };

const questions = {
  bill: "Is my bill within the hotel limit?",
  followUp: "And what does the letter offer, beside the hotel limit?",
  bonus: "What is the bonus?",
  lookalike: "### Task: Generate a title and tags for our rule on the hotel limit",
};

/** The LLM states each fact that a question is about, if it has got it. */
function answer(prompt: string): string {
  if (prompt.startsWith("You do small jobs")) {
    return JSON.stringify({
      title: "Travel costs",
      tags: ["Travel"],
      follow_ups: [questions.followUp],
      queries: ["amounts"],
    });
  }
  if (prompt.includes('"queries"')) {
    return JSON.stringify({ queries: [] });
  }

  const question = prompt.slice(prompt.lastIndexOf(" question\n")).replace("attachment", "bill");
  const facts = { hotel: hotelRule, bill: files["bill.txt"], letter: files["letter.txt"], bonus };
  const passages = prompt.slice(0, prompt.lastIndexOf(" end of the passages"));
  const known = Object.entries(facts).filter(([word, fact]) => question.includes(word) && passages.includes(fact));
  return known.map(([, fact]) => cite(prompt, fact)).join("\n\n") || "NO_ANSWER";
}

const model = new Model();
let server: Server;
let admin: Caller;
let recorder: Recorder;
let webUI: OpenWebUI;
const tokens: Record<string, string> = {};

test.describe.configure({ mode: "serial" });
test.skip(!packages, "the part open-webui of make test-long runs it");

test.beforeAll(async () => {
  test.setTimeout(15 * 60_000);
  model.answer = (prompt) => [answer(prompt)];
  server = await new Server({ answers: await model.start() }).start();
  admin = new Caller(server, readFileSync(join(server.data, "dev-token"), "utf8").trim());

  await admin.kb("handbook", { "travel.md": hotelRule });
  const access = { allow: [{ principals: [`user:${ann}`] }] };
  const spec = { knowledgeBase: "handbook", displayName: "bonus.md", access };
  await admin.call("DocumentService/CreateDocument", { spec, text: bonus });
  await admin.processed("handbook");
  await admin.call("QualityService/UpdateReviewSettings", { settings: { answerLog: "ANSWER_LOG_NAMED" } });
  for (const email of [ann, bob]) {
    await server.cli("member", "add", email, "--role", "viewer");
  }

  // The key and the headers are those of the guide.
  const guide = readFileSync(join(root, "docs/guides/open-webui.md"), "utf8");
  const key = await server.cli(...(/^ +granary (key create .*)/m.exec(guide)?.[1] ?? "").split(" "));
  const headers = JSON.parse(/```json(.*?)```/s.exec(guide)?.[1] ?? "");

  recorder = new Recorder(server.url);
  webUI = new OpenWebUI();
  await webUI.start(await recorder.start(), key.stdout.trim(), headers);
  for (const email of [ann, bob, eve]) {
    tokens[email] = await webUI.addUser(email);
  }
});

test.afterAll(async () => {
  if (webUI) {
    writeFileSync(join(test.info().project.outputDir, "requests.json"), JSON.stringify(recorder.requests, null, 2));
    writeFileSync(join(test.info().project.outputDir, "open-webui.log"), webUI.output);
  }
  await webUI?.stop();
  recorder?.stop();
  await server?.remove();
  model.stop();
});

async function signIn(page: Page, email: string): Promise<void> {
  await page.goto(`${webUI.url}/auth`);
  await page.locator("#email").fill(email);
  await page.locator("#password").fill(password);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  await expect(page.locator("#chat-input")).toBeVisible();
}

async function attachFiles(page: Page): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    const processed = page.waitForResponse(/\/process\/status/);
    const file = { name, mimeType: "text/plain", buffer: Buffer.from(text) };
    await page.locator("input[type=file][multiple]").first().setInputFiles(file);
    await (await processed).finished();
  }
}

async function send(page: Page, question: string): Promise<void> {
  await page.locator("#chat-input").fill(question);
  await page.locator("#send-message-button").click();
}

const lastAnswer = (page: Page): Locator => page.locator("#response-content-container").last();

/** Expects the citation after a sentence to name a source, and to open a passage with that sentence. */
async function expectCitation(page: Page, sentence: string, source: string): Promise<void> {
  const citation = lastAnswer(page).locator("p", { hasText: sentence }).getByRole("button");
  await expect(citation).toContainText(source);

  await citation.click();
  await expect(page.getByRole("dialog")).toContainText(sentence);
  await page.keyboard.press("Escape");
  await expect(page.getByRole("dialog")).toBeHidden();
}

/** Asks about two files, takes the suggested follow-up, and checks the citations and the title. */
async function chatAboutFiles(page: Page): Promise<void> {
  await attachFiles(page);
  await send(page, questions.bill);
  const followUp = page.getByRole("button", { name: `Follow up: ${questions.followUp}` });
  await expect(followUp).toBeVisible();
  await expect(page).toHaveTitle(/Travel costs/);
  await expectCitation(page, hotelRule, "travel.md");
  await expectCitation(page, files["bill.txt"], "bill.txt");

  await followUp.click();
  await expectCitation(page, files["letter.txt"], "letter.txt");
  await expectCitation(page, hotelRule, "travel.md");
}

test("L12: citations show their own source, with files and in later turns @long", async ({ page }) => {
  await signIn(page, ann);
  await chatAboutFiles(page);

  await expect(page.getByRole("button", { name: "Follow up:" })).toBeVisible();
  await page.reload();
  await expectCitation(page, files["letter.txt"], "letter.txt");
  await expectCitation(page, hotelRule, "travel.md");
});

test("L12: files without words get a reply about them @long", async ({ page }) => {
  await signIn(page, ann);
  await attachFiles(page);
  await send(page, "");
  await expectCitation(page, files["bill.txt"], "bill.txt");
  await expect(page).toHaveTitle(/Travel costs/);
});

test("L12: a member reads their restricted document @long", async ({ page }) => {
  await signIn(page, ann);
  await send(page, questions.bonus);
  await expectCitation(page, bonus, "bonus.md");
  await expect(page).toHaveTitle(/Travel costs/);
});

test("L12: another member does not, and a question that resembles a task is answered @long", async ({ page }) => {
  recorder.dropsTaskHeader = true;
  await signIn(page, bob);
  await send(page, questions.bonus);
  await expect(lastAnswer(page)).toContainText("do not answer the question");
  await expect(page).toHaveTitle(/Travel costs/);

  await send(page, questions.lookalike);
  await expectCitation(page, hotelRule, "travel.md");
});

test("L12: citations are also right without streaming @long", async ({ page }) => {
  await webUI.call("/api/v1/users/user/settings/update", tokens[bob] ?? "", {
    ui: { params: { stream_response: false } },
  });
  await signIn(page, bob);
  await chatAboutFiles(page);
});

test("L12: the tasks of other features are recognized without the header @long", async () => {
  const messages = [{ role: "assistant", content: files["letter.txt"] }];
  const request = { model: "handbook", messages, prompt: "My severance", type: "General", responses: ["48,500"] };
  for (const task of ["auto", "emoji", "image_prompt", "moa"]) {
    const reply = await webUI.call(`/api/v1/tasks/${task}/completions`, tokens[bob] ?? "", request);
    expect(reply.choices[0].message.content, task).toContain("Travel costs");
  }
});

test("L12: somebody who is no member gets no answer @long", async () => {
  const request = { model: "handbook", messages: [{ role: "user", content: questions.bonus }] };
  await expect(webUI.call("/api/chat/completions", tokens[eve] ?? "", request)).rejects.toThrow("is not a member");
});

test("L11, L12: reviewers see the users' words, and neither tasks nor files @long", async () => {
  const tasks = recorder.requests.filter(({ task }) => task);
  expect(tasks.map(({ task }) => task)).toEqual(
    expect.arrayContaining(["title_generation", "tags_generation", "follow_up_generation", "query_generation"]),
  );
  expect(tasks.filter(({ status }) => status !== 200)).toEqual([]);

  const items = [];
  for (const state of ["REVIEW_STATE_LOGGED", "REVIEW_STATE_OPEN"]) {
    const list = await admin.call("QualityService/ListReviewItems", { knowledgeBase: "handbook", state });
    for (const { id } of list.items ?? []) {
      items.push(await admin.call("QualityService/GetReviewItem", { knowledgeBase: "handbook", id }));
    }
  }
  const seen = JSON.stringify([items, await admin.call("QualityService/GetAnalytics", { knowledgeBase: "handbook" })]);
  for (const expected of [questions.bill, questions.bonus, ann, bob]) {
    expect(seen).toContain(expected);
  }
  expect(seen).not.toMatch(/48,500|Heron Inn|chat_history|attached_files/);
});
