import { expect, test } from "./harness";
import { button, confirm } from "./harness/controls";

test("the rule for uploads lasts until it is changed, and covers drafts", async ({
  page,
  context,
  open,
  admin,
  server,
}) => {
  const stranger = server.caller("upload-rule-stranger");
  await stranger.kb("payroll");
  await admin.kb("payroll");
  await admin.kb("menus");

  const notice = "Uploads are visible to user:ada.";
  async function upload(name: string): Promise<void> {
    const file = { name, mimeType: "", buffer: Buffer.from(`The salaries of ${name}`) };
    await page.locator("input[type=file][multiple]").setInputFiles(file);
    await expect(page.getByText("1 added")).toBeVisible();
  }
  async function countHits(user: string): Promise<number> {
    await admin.processed("payroll");
    const request = { knowledgeBase: "payroll", query: "salaries", asUser: { user } };
    return (await admin.call("SearchService/Search", request)).hits?.length ?? 0;
  }

  // A tab that is already open learns of the rule.
  await open("/kbs/payroll/documents");
  const tab = await context.newPage();
  await tab.goto(page.url());
  await button(tab, "Restrict access").click();
  await tab.getByLabel("Allow").fill("user:ada");
  await confirm(tab, "Apply");
  await expect(page.getByText(notice)).toBeVisible();
  await tab.close();

  await page.reload();
  await expect(page.getByText(notice)).toBeVisible();
  await upload("april.txt");
  expect([await countHits("ada"), await countHits("bob")]).toEqual([1, 0]);

  // Neither another knowledge base nor another tenant's namesake gets it.
  await open("/kbs/menus/documents");
  await expect(button(page, "Restrict access")).toBeVisible();
  await open("/kbs/payroll/documents", { tenant: stranger });
  await expect(button(page, "Restrict access")).toBeVisible();

  await admin.call("DraftService/CreateDraft", { parent: "payroll", draftId: "may" });
  await open("/kbs/payroll/documents?draft=may");
  await expect(page.getByText(notice)).toBeVisible();
  await upload("may.txt");
  await button(page, "Add to knowledge base").click();
  await expect(page).toHaveURL(/documents$/);
  expect([await countHits("ada"), await countHits("bob")]).toEqual([2, 0]);

  await button(page, "Change access").click();
  await page.getByLabel("Allow").clear();
  await confirm(page, "Apply");
  await page.reload();
  await expect(button(page, "Restrict access")).toBeVisible();
  await upload("june.txt");
  expect(await countHits("bob")).toBe(1);
});
