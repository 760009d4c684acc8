import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { type Caller, checkAppearance, env, expect, isolatedTest, markup, root, Server, test } from "./harness";
import { findViolations } from "./harness/axe";
import { button } from "./harness/controls";
import { cite, Model } from "./harness/model";

const limits = {
  finance: "Hotels are refunded up to 240 euros a night.",
  support: "Hotels are refunded up to 130 euros a night.",
};
const policy = (team: keyof typeof limits): string => `# Travel policy for ${team}

## Before you go

Ask your manager to approve the trip, and book it in the travel portal. ${"Plan it well ahead, since early fares are cheaper. ".repeat(11)}

## Hotels

${limits[team]} Breakfast is **included**, and the café 🍮 is not. ${markup}

| City | Supplement |
|---|---|
| London | 40 euros |
| Zürich | 60 euros |

## Receipts

Submit receipts within 30 days. ${"Photograph each one on the day that you get it. ".repeat(11)}
`;

const model = new Model();
let server: Server;
let owner: Caller;

test.beforeAll(async () => {
  server = await new Server({ answers: await model.start() }).start();
  owner = server.caller("acme");
  await owner.kb("handbook", {}, { displayName: "Handbook" });
  const add = (displayName: string, text: string, more: object) =>
    owner.call("DocumentService/CreateDocument", {
      spec: { knowledgeBase: "handbook", documentId: displayName, displayName, ...more },
      text,
    });
  for (const team of ["finance", "support"] as const) {
    await add(`${team}.md`, policy(team), { access: { allow: [{ principals: [`group:${team}`] }] } });
  }
  const page =
    "<title>Booking trips</title><p>Book hotels and trains in the travel portal. It pays the hotel directly.";
  await add("booking.html", page, { origin: "https://wiki.example.com/booking" });
  await owner.processed("handbook");
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

/** Repeats each limit that the prompt has, so that a leak would show. The rest waits for `released`. */
async function* repeatLimits(prompt: string, released?: Promise<void>): AsyncGenerator<string> {
  for (const limit of Object.values(limits).filter((limit) => prompt.includes(limit))) {
    yield `${cite(prompt, limit)} `;
  }
  yield "Book hotels and trains in the ";
  await released;
  yield `${cite(prompt, "travel portal. It pays the hotel directly.").replace(". It", ", which")}\n\n`;
  yield `Never type \`${markup}\` or [this](javascript:alert(1)).`;
}

/** Makes the model pause after its first sentence, and returns what lets it continue. */
function pauseModel(): () => void {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  model.answer = (prompt) => repeatLimits(prompt, released);
  return release;
}

const question = "How much is refunded for hotels?";

async function ask(page: Page, text: string): Promise<void> {
  await page.getByRole("textbox", { name: /question/i }).fill(text);
  await page.keyboard.press("Enter");
}

test("L3 J1: the console's chat streams, opens a citation beside it, and sends the history", async ({ page, open }) => {
  const release = pauseModel();
  await open("/kbs/handbook/chat", { tenant: owner });
  await ask(page, question);
  const log = page.getByRole("log");
  await expect(log).toContainText(limits.finance);
  await expect(log).not.toContainText("which pays");
  release();
  await expect(log).toContainText(markup);
  await button(page, "Citation 1: finance.md").click();
  await expect(page.getByRole("complementary").locator("mark").filter({ hasText: limits.finance })).toBeInViewport();
  await expect(page.getByRole("complementary").getByRole("cell", { name: "Zürich" })).toBeVisible();
  await checkAppearance(page, "chat");

  model.answer = (prompt) => [prompt.includes(question) ? "I remember." : "I forgot."];
  await ask(page, "And hotels in London?");
  await expect(log).toContainText("I remember.");

  await page.getByRole("link", { name: "Widget" }).click();
  await page.getByLabel("Layout").selectOption("floating");
  await expect(page.locator("pre").first()).toContainText(`<script src="${server.url}/widget.js"`);
  await expect(page.locator("pre").first()).toContainText('layout="floating"');
  await button(page, "Help").click();
  await page.getByRole("combobox", { name: "Search" }).fill("hotels");
  await expect(page.getByRole("listbox").getByRole("group")).toHaveText([/Booking trips/]);
  await checkAppearance(page, "widget-floating");
});

test("L6: the console and the widget show research steps, formulas and unsupported figures @long", async ({
  page,
  open,
}) => {
  const call = { index: 0, id: "1", function: { name: "query", arguments: '{"query": "train booking"}' } };
  await open("/kbs/handbook/chat", { tenant: owner });
  for (const view of ["chat", "widget"]) {
    const replies = [{ tool_calls: [call] }, "DONE [1]", "It takes 977 days [1].\n\n$$\nt = \\sqrt{x_1}\n$$ [1]"];
    model.answer = () => replies.splice(0, 1);
    if (view === "widget") {
      await page.getByRole("link", { name: "Widget" }).click();
      await page.getByRole("combobox", { name: "Search" }).focus();
      await button(page, "Chat").click();
    }
    await page.getByRole("switch", { name: "Research" }).press("Space");
    await ask(page, "How do I book hotels?");
    const log = page.getByRole("log");
    await expect(log).toContainText("Not in the source: 977");
    await expect(log.locator("msqrt")).toBeVisible();
    await log.getByText("Research steps").click();
    await expect(log.getByText("train booking")).toBeVisible();
    await checkAppearance(page, `${view}-research`);
  }
});

test("L3: the console and the widget show code in a list as it was written @long", async ({ page, open }) => {
  const code = "all:\n\techo '```' $a$ <b> &amp; x[1]\n\n\tcurl https://other.example/7";
  const block = `\`\`\`make\n${code}\n\`\`\``.replace(/^/gm, "    ");
  model.answer = () => [`- Build [1].\n  - Write [1]:\n${block}\n  - Run \`a | b\` and type \\[ or \` [1].`];
  await open("/kbs/handbook/chat", { tenant: owner });
  for (const view of ["chat", "widget"]) {
    if (view === "widget") {
      await page.getByRole("link", { name: "Widget" }).click();
      await page.getByRole("combobox", { name: "Search" }).focus();
      await button(page, "Chat").click();
    }
    await ask(page, "How do I book hotels?");
    const items = page.getByRole("log").locator(".prose li li");
    await expect(items.nth(1)).toContainText("Run a | b and type [ or `");
    expect(await items.locator("code").allTextContents()).toEqual([code, "a | b"]);
  }
});

/** Runs examples/widget, which is on another origin and has a strict content security policy. */
async function withExample(admin: Caller, run: (url: string) => Promise<void>): Promise<void> {
  const { secret } = await admin.call("AccessService/CreateApiKey", {
    grants: [{ role: "viewer" }],
    createScopedTokens: true,
  });
  const settings = { GRANARY_SERVER: admin.server.url, GRANARY_TOKEN: secret, PORT: "0" };
  const example = spawn(process.execPath, [join(root, "examples/widget/server.mjs")], { env: { ...env, ...settings } });
  try {
    const [line] = await once(example.stdout, "data");
    await run(String(line).replace("Open ", "").trim());
  } finally {
    example.kill();
  }
}

isolatedTest(
  "L3 M3: two users of the example's widget get answers from their own documents only @long",
  async ({ page }) => {
    const source = ["server.mjs", "index.html", "style.css"].map((name) =>
      readFileSync(join(root, "examples/widget", name)),
    );
    expect(source.join("").split("\n").length).toBeLessThan(100);
    await withExample(owner, async (url) => {
      const release = pauseModel();
      await page.goto(`${url}/sign-in/ada`);
      await page.getByRole("combobox").fill(question);
      const results = page.getByRole("listbox", { name: "Results" });
      await expect(results.getByRole("group", { name: "Travel policy for finance" })).toContainText(limits.finance);
      await expect(results).not.toContainText(/support|#/);
      await checkAppearance(page, "widget-search");

      await page.getByRole("option", { name: "Ask AI" }).click();
      const log = page.getByRole("log");
      await expect(log).toContainText(limits.finance);
      await expect(log).not.toContainText("which pays");
      release();
      await button(log, "Helpful").click();
      await expect(log).toContainText("Thanks");
      expect((await owner.call("SearchService/ListFeedback", { knowledgeBase: "handbook" })).feedback).toMatchObject([
        {
          kind: "FEEDBACK_KIND_RIGHT",
          query: question,
          principal: "user:ada",
          document: expect.stringContaining("finance.md"),
        },
      ]);
      await expect(log).toContainText(markup);
      await expect(log).not.toContainText(limits.support);
      const links = await log.getByRole("link").evaluateAll((all) => all.map((link) => link.getAttribute("href")));
      expect(new Set(links)).toEqual(new Set(["https://wiki.example.com/booking"]));
      await checkAppearance(page, "widget-chat");

      const citation = page.getByRole("button", { name: "Citation 1" });
      await citation.press("Enter");
      const viewer = page.getByRole("dialog");
      await expect(viewer.locator("mark").filter({ hasText: limits.finance })).toBeInViewport();
      await expect(viewer).toContainText(markup);
      await expect(viewer.getByRole("cell", { name: "Zürich" })).toBeVisible();
      await checkAppearance(page, "widget-viewer");
      const [saved] = await Promise.all([page.waitForEvent("download"), button(viewer, "Download").click()]);
      expect(readFileSync(await saved.path(), "utf8")).toBe(policy("finance"));
      await page.keyboard.press("Escape");
      await expect(citation).toBeFocused();

      // Bob signs in elsewhere in the same browser. When Ada's token is due, the widget renews it and drops her chat.
      await page.request.get(`${url}/sign-in/bob`);
      await page.clock.setFixedTime(Date.now() + 3_600_000);
      await ask(page, "Is this still Ada?");
      await expect(page.getByRole("article")).toHaveCount(0);
      await button(page, "Chat").click();
      await ask(page, question);
      await expect(log).toContainText(markup);
      await expect(log).toContainText(limits.support);
      await expect(log).not.toContainText(/240|finance/);

      // A saved conversation is shown to its user only.
      await page.reload();
      await button(page, "Chat").click();
      await expect(log).toContainText(limits.support);
      await page.goto(`${url}/sign-in/ada`);
      await Promise.all([page.waitForResponse("**/GetAssistant"), button(page, "Chat").click()]);
      await expect(page.getByRole("article")).toHaveCount(0);
    });
  },
);

test("L3: without an LLM the widget is a search box, which completes a word, and replaces a rejected token @long", async ({
  page,
  admin,
}) => {
  await admin.kb("handbook", { "hours.md": `# Opening hours\n\nThe office opens at eight. ${markup}` });
  await withExample(admin, async (url) => {
    await page.goto(url);
    const field = page.getByRole("combobox");
    await Promise.all([page.waitForResponse("**/WhoAmI"), field.focus()]);
    await page.route(
      "**/*/Search",
      (route) => route.continue({ headers: { ...route.request().headers(), authorization: "Bearer grns_x.y" } }),
      { times: 1 },
    );
    const renewed = page.waitForRequest("**/granary-token");
    await field.fill("office");
    await renewed;
    await expect(page.getByRole("option")).toContainText(markup);
    await expect(page.locator("mark")).toHaveText("office");
    await expect(button(page, "Chat")).toHaveCount(0);
    await field.fill("eig");
    await expect(page.locator("mark")).toHaveText("eight");
    expect(await findViolations(page)).toEqual([]);
    await page.keyboard.press("Enter");
    await expect(page.getByRole("dialog")).toContainText("The office opens");
  });
});

test("L3 M2: an end user's citation link opens that one document without signing in @long", async ({ page }) => {
  const scope = { knowledgeBases: ["handbook"], user: "ada", groups: ["finance"], filter: 'name : "*.*"' };
  const { token } = await owner.call("AccessService/CreateScopedToken", { scope });
  model.answer = (prompt) => [cite(prompt, limits.finance)];
  const response = await page.request.post(`${server.url}/v1/chat/completions`, {
    headers: { Authorization: `Bearer ${token}` },
    data: { model: "handbook", messages: [{ role: "user", content: question }] },
  });
  const link: string = (await response.json()).sources[0].source.url;
  await page.goto(link);
  await expect(page.locator("mark").filter({ hasText: limits.finance })).toBeInViewport();
  expect(await findViolations(page)).toEqual([]);
  await page.goto(link.replace("finance.md", "booking.html")); // Ada's own token can open it
  await expect(page.getByRole("alert")).toContainText("you do not have access");
  await page.goto(link.replace("grns_", "grns_x"));
  await expect(page.getByRole("alert")).toContainText("This link has expired");
});
