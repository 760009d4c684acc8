import { execFileSync } from "node:child_process";
import { checkAppearance, duringOutage, env, expect, markup, tabTo, test } from "./harness";

test.beforeEach(({ admin }) =>
  admin.kb("handbook", {
    "canteen.md":
      "# Canteen\n\n## Menu\n\nCrème brûlée 🍮 comes with the soup on Fridays. Lunch is served from **noon** to two.",
    "travel.md": "# Travel\n\nTrain tickets are paid back within ten days. Flights need approval.",
    "markup.txt": `Alphabet soup, as some people spell it in a text: ${markup}`,
  }),
);

test("J1 J3 C6: a question by keyboard gives marked hits, takes feedback, and cites", async ({
  page,
  server,
  admin,
  open,
}) => {
  await open("/kbs/handbook/search");
  await tabTo(page.getByLabel("Query"));
  await duringOutage(page, server, () => page.keyboard.type("soup Fridays\n"));
  const hit = page.getByRole("article", { name: "Hit 1" });
  await expect(hit.locator("mark")).toHaveText(["soup", "Fridays"]);
  await expect(hit.getByText("Menu")).toHaveText("Canteen › Menu");
  await expect(hit).not.toContainText("#");
  await expect(hit.locator("strong")).toHaveText("noon");
  await page.setViewportSize({ width: 390, height: 664 });
  await expect(hit.locator("mark").first()).toBeInViewport();
  await expect(hit.getByRole("img", { name: "Text" })).toBeVisible();
  await expect(hit).toContainText(/Score 0\.\d+ · keyword 0\.\d+ .* semantic 0\.\d+/);
  await expect(page.getByRole("article", { name: "Hit 2" })).toContainText(markup);
  await tabTo(page.getByText("Query plan"), "Enter");
  await expect(page).toHaveURL(/how=1/);
  await page.reload();
  await expect(page.getByRole("row", { name: "mode hybrid built in" })).toBeVisible();
  for (const name of ["Relevant", "Not relevant", "4", "Missing"]) {
    const button = page.getByRole("button", { name }).first();
    await tabTo(button, "Enter");
    await expect(button).toHaveAttribute("aria-pressed", "true");
    await page.keyboard.press("Enter");
  }
  await checkAppearance(page, "ask");
  expect((await admin.call("SearchService/ListFeedback", { knowledgeBase: "handbook" })).feedback).toMatchObject([
    { kind: "FEEDBACK_KIND_MISSING", query: "soup Fridays" },
    { rating: 4 },
    { kind: "FEEDBACK_KIND_WRONG" },
    { kind: "FEEDBACK_KIND_RIGHT", document: expect.stringContaining("canteen.md") },
  ]);
  await tabTo(hit.getByRole("link"), "Enter");
  await expect(page).toHaveURL(/documents\/canteen.md\?version=1&chunk=0&from=\d+&to=\d+/);
});

test("L5: several knowledge bases are searched with a recency boost, page by page @long", async ({
  page,
  admin,
  open,
}) => {
  await admin.kb("tickets", { "soup-2024.md": "The soup was cold." });
  await open("/kbs/handbook/search?q=soup&mode=keyword&also=tickets:0.1&recency=0.2&pagesize=2");
  await expect(page.getByRole("article")).toHaveCount(2);
  await page.getByRole("button", { name: "More results" }).click();
  const last = page.getByRole("article", { name: "Hit 3" });
  await expect(last).toContainText(/recency ×0\.\d+ · weight ×0\.10 · dated 2024-01-01.*tickets/);
  await expect(page.getByRole("button", { name: "More results" })).toBeHidden();
});

test("N3: a search as of a revision does not find what came later @long", async ({ page, open }) => {
  await open("/kbs/handbook/ask?q=soup"); // the address of earlier releases
  await expect(page.getByRole("article")).toHaveCount(3);
  await page.getByRole("button", { name: "Options" }).click();
  await page.getByLabel("As of revision").fill("1");
  await page.keyboard.press("Enter");
  await expect(page.getByText("No results")).toBeVisible();
  await page.getByLabel("As of revision").fill("999");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("REVISION_NOT_REACHED");
  await page.getByRole("link", { name: "Chat" }).click();
  await expect(page.getByRole("link", { name: "Connect an LLM" })).toBeVisible();
});

test("J1: two settings stand side by side, and a wrong filter says why @long", async ({ page, open }) => {
  await open("/kbs/handbook/search?q=soup");
  await page.getByRole("button", { name: "Compare settings" }).click();
  await page.reload();
  const a = page.getByRole("region", { name: "Results A" });
  const b = page.getByRole("region", { name: "Results B" });
  await expect(a.getByRole("article")).toContainText(["in B", "in B", "Only here"]);
  await expect(b.getByRole("article")).toHaveCount(2);
  await checkAppearance(page, "ask-compare");
  await page.getByLabel("Filter").last().fill("page >");
  await page.keyboard.press("Enter");
  await expect(b.getByRole("alert")).toContainText("FILTER_INVALID");
  await page.goBack();
  await expect(page.getByLabel("Filter").last()).toHaveValue("");
  await expect(b.getByRole("article")).toHaveCount(2);
});

for (const [label, program] of [
  ["curl", "sh"],
  ["MCP", "sh"],
  ["Python", "python3"],
] as const) {
  test(`J1: what is copied as ${label} asks the same @long`, async ({ page, admin, open }) => {
    test.skip(label === "Python" && !env.PYTHONPATH, "deploy/e2e brings the client for Python");
    const q = 'it\'s "soup" $(echo no) 100% & \\ 🍮';
    await open(
      `/kbs/handbook/search?${new URLSearchParams({ q, filter: 'type = "text/markdown"', mode: "keyword", hits: "1", copy: "1" })}`,
    );
    await expect(page.getByLabel("Query")).toHaveValue(q);
    await page.getByRole("button", { name: `Copy ${label}` }).click();
    await expect(page.getByText("Copied")).toBeVisible();
    const input = await page.evaluate(() => navigator.clipboard.readText());
    const printed = execFileSync(program, {
      input,
      stdio: "pipe",
      encoding: "utf8",
      env: { ...env, GRANARY_TOKEN: admin.token },
    });
    expect(printed).toContain("Lunch is served");
    expect(printed).not.toMatch(/Alphabet|Train/);
  });
}
