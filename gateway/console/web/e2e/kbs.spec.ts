import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { binary, checkAppearance, duringOutage, env, expect, isolatedTest, markup, tabTo, test } from "./harness";
import { findViolations } from "./harness/axe";
import { agreeToWidening, button, confirm, rows } from "./harness/controls";

test("J1 J3: knowledge bases show their documents, failures and the limits", async ({ page, admin, open }) => {
  await admin.kb(
    "handbook",
    { "soup.txt": "Friday is soup day.", "broken.png": Buffer.from("89504e470d0a1a0a0000", "hex") },
    { displayName: "Handbook", description: markup },
  );
  await admin.kb("contracts");
  await open("/");
  const card = page.getByRole("article", { name: "handbook" });
  for (const text of [markup, "2 documents · 1 chunk · 29 B", "1 ready", "1 failed", /Updated (now|.* ago)/]) {
    await expect(card).toContainText(text);
  }
  const { document } = await admin.call("DocumentService/GetDocument", {
    name: "knowledgeBases/handbook/documents/soup.txt",
  });
  const changed = await card.locator("time").getAttribute("datetime");
  expect(Date.parse(changed ?? "")).toBeGreaterThanOrEqual(Date.parse(document.updateTime));
  await expect(page.getByRole("progressbar")).toHaveCount(5);
  await expect(page.getByText(/^Resets /)).toHaveCount(2);
  await checkAppearance(page, "kbs");
  await tabTo(card.getByRole("link", { name: "1 failed" }), "Enter");
  await expect(page.getByRole("link", { name: "broken.png" })).toBeVisible();
  await expect(page.getByRole("link", { name: "soup.txt" })).toBeHidden();
});

test("J1: one is made and deleted by keyboard, through a reload and a restart @long", async ({
  page,
  server,
  admin,
  open,
}) => {
  await open("/kbs");
  await tabTo(page.getByRole("button", { name: "New knowledge base" }), "Enter");
  await page.reload();
  await expect(page.getByLabel("Name")).toBeFocused();
  await page.keyboard.type("Café menus");
  await checkAppearance(page, "kbs-new");
  await duringOutage(page, server, () => page.keyboard.press("Enter"));
  await expect(page).toHaveURL(/kbs\/cafe-menus\/documents$/);
  await tabTo(page.getByRole("link", { name: "Knowledge bases" }), "Enter");
  await tabTo(page.getByRole("button", { name: "Delete cafe-menus" }), "Enter");
  await expect(page.getByLabel("to confirm")).toBeFocused();
  await page.keyboard.type("cafe-menus\n");
  await expect(page.getByText("No knowledge bases")).toBeVisible();
  expect((await admin.call("KnowledgeBaseService/ListKnowledgeBases")).knowledgeBases ?? []).toEqual([]);
});

isolatedTest(
  "J1: a viewer turns pages, and a screen first opened without a server comes with it @long",
  async ({ page, server, admin, open }) => {
    await Promise.all([..."abcdefghijklm"].map((id) => admin.kb(id)));
    await open("/kbs", { tenant: server.caller(admin.tenant, "viewer") });
    await page.getByRole("button", { name: "Next page" }).click();
    await page.reload();
    await expect(page.getByRole("article")).toHaveCount(1);
    await expect(page.getByRole("banner")).toContainText("viewer");
    await expect(page.getByRole("button", { name: /New|Delete/ })).toHaveCount(0);
    await duringOutage(page, server, () => page.getByRole("link", { name: "Search m" }).click());
    await expect(page.getByLabel("Query")).toBeVisible();
  },
);

test("J1 M1: one is renamed, tuned and exported, and uploads get a named rule @long", async ({ page, admin, open }) => {
  await admin.kb("handbook", {}, { config: { retrieval: { diversity: 0.2, topN: 7 } } });
  await open("/kbs/handbook/settings");
  await page.getByLabel("Name", { exact: true }).fill("Staff handbook");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Staff handbook");
  const search = page.getByRole("region", { name: "Search" });
  await search.getByLabel("Max hits").fill("");
  await search.getByLabel("Mode").selectOption("Keyword");
  await button(search, "Save").click();
  await expect(search.getByRole("status")).toHaveText("Saved");
  const { knowledgeBase } = await admin.call("KnowledgeBaseService/GetKnowledgeBase", { name: "handbook" });
  expect(knowledgeBase.config.retrieval).toEqual({ diversity: 0.2, mode: "SEARCH_MODE_KEYWORD" });

  await button(page, "Create a rule").click();
  await page.getByRole("textbox", { name: /^ID/ }).fill("payroll");
  await page.getByLabel("Allow").fill("group:finance\n\nnobody");
  await confirm(page, "Save");
  await page.getByRole("link", { name: "Documents", exact: true }).click();
  await button(page, "Restrict access").click();
  await page.getByLabel("Named rule").fill("payroll");
  await confirm(page, "Apply");
  const file = { name: "pay.txt", mimeType: "", buffer: Buffer.from("Salaries are paid monthly.") };
  await page.locator("input[type=file][multiple]").setInputFiles(file);
  await expect(page.getByText("1 added")).toBeVisible();
  await admin.processed("handbook");
  const found = async (user: string) => {
    const request = { knowledgeBase: "handbook", query: "salaries", asUser: { user, groups: ["finance"] } };
    return (await admin.call("SearchService/Search", request)).hits?.length ?? 0;
  };
  expect(await found("ada")).toBe(0);

  await page.getByRole("link", { name: "Settings" }).click();
  await button(page, "Edit: payroll").click();
  await expect(page.getByLabel("Allow")).toHaveValue("group:finance\n\nnobody");
  await page.getByLabel("Allow").fill("group:finance");
  agreeToWidening(page);
  await page.getByLabel("Deny").fill("user:bob");
  await confirm(page, "Save");
  await expect(rows(page, "Access rules")).toContainText("user:bob");
  expect([await found("ada"), await found("bob")]).toEqual([1, 0]);
  await checkAppearance(page, "settings");
  const [saved] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
  const input = readFileSync(await saved.path());
  const client = { ...env, GRANARY_SERVER: admin.server.url, GRANARY_TOKEN: admin.token };
  execFileSync(binary, ["kb", "import", "copy"], { input, env: client, stdio: "pipe" });
  expect((await admin.call("DocumentService/ListDocuments", { parent: "copy" })).documents).toHaveLength(1);

  // The accessibility check can fail, also inside a shadow root like the widget's.
  await page.getByRole("main").evaluate((main) => {
    const faint = Object.assign(document.createElement("p"), { textContent: "Faint text" });
    faint.style.cssText = "color: #ddd; background: #fff";
    const host = document.createElement("div");
    host.attachShadow({ mode: "open" }).append(document.createElement("button"), faint);
    main.prepend(host);
  });
  const violated = (await findViolations(page)).map((text) => text.split(":")[0]);
  expect(violated).toEqual(["button-name", "color-contrast"]);
});

test("L7: a knowledge base is created for keyword search only", async ({ page, admin, open }) => {
  await open("/kbs");
  await page.getByRole("button", { name: "New knowledge base" }).click();
  await page.getByLabel("Name").fill("Catalog");
  await page.getByLabel("Keyword search only").check();
  await page.getByRole("button", { name: "Create" }).click();
  await expect(page).toHaveURL(/kbs\/catalog\/documents$/);
  const { knowledgeBase } = await admin.call("KnowledgeBaseService/GetKnowledgeBase", { name: "catalog" });
  expect(knowledgeBase.generations[0].model).toBe("none");
});
