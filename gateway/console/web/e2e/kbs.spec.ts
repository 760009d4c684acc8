import { expect, looksRight, markup, tabTo, test, whileAway } from "./harness";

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
  await looksRight(page, "kbs");
  await tabTo(card.getByRole("link", { name: "1 failed" }), "Enter");
  await expect(page.getByRole("link", { name: "broken.png" })).toBeVisible();
  await expect(page.getByRole("link", { name: "soup.txt" })).toBeHidden();
});

test("J1: one is made and deleted by keyboard, through a reload and a restart", async ({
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
  await looksRight(page, "kbs-new");
  await whileAway(page, server, () => page.keyboard.press("Enter"));
  await expect(page).toHaveURL(/kbs\/cafe-menus\/documents$/);
  await tabTo(page.getByRole("link", { name: "Knowledge bases" }), "Enter");
  await tabTo(page.getByRole("button", { name: "Delete cafe-menus" }), "Enter");
  await expect(page.getByLabel("to confirm")).toBeFocused();
  await page.keyboard.type("cafe-menus\n");
  await expect(page.getByText("No knowledge bases")).toBeVisible();
  expect((await admin.call("KnowledgeBaseService/ListKnowledgeBases")).knowledgeBases ?? []).toEqual([]);
});

test("J1: a viewer turns pages, and a screen first opened without a server comes with it", async ({
  page,
  server,
  admin,
  open,
}) => {
  await Promise.all([..."abcdefghijklm"].map((id) => admin.kb(id)));
  await open("/kbs", { tenant: server.caller(admin.tenant, "viewer") });
  await page.getByRole("button", { name: "Next page" }).click();
  await page.reload();
  await expect(page.getByRole("article")).toHaveCount(1);
  await expect(page.getByRole("banner")).toContainText("viewer");
  await expect(page.getByRole("button", { name: /New|Delete/ })).toHaveCount(0);
  await whileAway(page, server, () => page.getByRole("link", { name: "Search m" }).click());
  await expect(page.getByLabel("Query")).toBeVisible();
});
