import type { Page } from "@playwright/test";
import { type Caller, checkAppearance, expect, markup, test } from "./harness";
import { agreeToWidening, button, checkPerson, confirm, shareWith, showAdvanced } from "./harness/controls";
import { saveForManual } from "./harness/manual";

const ann = "ann.lee@example.com";
const amy = "amy.wu@example.com";
const bob = "bob.stone@example.com";
const carl = "carl.diaz@example.com";

const documents = "/kbs/handbook/documents";
const onlyHR = { allow: [{ principals: ["group:hr"] }] };

const effect = (page: Page) => page.getByRole("region", { name: "Effect" });
const reader = (page: Page, name: string) =>
  page.getByRole("region", { name: "Who has access" }).getByRole("listitem").filter({ hasText: name });

/** Ann and Amy are in the group hr. Bob and Carl are not. */
async function createCompany(admin: Caller): Promise<void> {
  await admin.kb("handbook");
  for (const email of [ann, amy, bob, carl]) {
    const groups = email === ann || email === amy ? ["hr"] : ["sales"];
    await admin.call("MemberService/CreateMember", { email, groups, grants: [{ role: "viewer" }] });
  }
  for (const path of ["hr/offer.md", "hr/salaries.md", "hr/2027/plan.md", "policies/leave.md"]) {
    const name = path.replace(/.*\//, "");
    const spec = { knowledgeBase: "handbook", documentId: name, displayName: name, origin: `upload:///${path}` };
    await admin.call("DocumentService/CreateDocument", { spec, text: `The text of ${name}.` });
  }
  await admin.processed("handbook");
}

async function readBy(admin: Caller, user: string): Promise<string[]> {
  const request = { knowledgeBase: "handbook", query: "text", retrieval: { mode: "SEARCH_MODE_KEYWORD" } };
  const { hits = [] } = await admin.call("SearchService/Search", { ...request, asUser: { user } });
  return hits.map(({ displayName }: { displayName: string }) => displayName).sort();
}

async function folderHR(admin: Caller) {
  return (await admin.call("AccessRuleService/ListFolders", { knowledgeBase: "handbook", folder: "hr" })).folder;
}

function setFolder(admin: Caller, change: object): Promise<unknown> {
  return admin.call("AccessRuleService/SetFolderAccess", { knowledgeBase: "handbook", folder: "hr", ...change });
}

test("M11: an admin restricts a folder, gives an outsider one file, and checks a colleague @manual", async ({
  page,
  open,
  admin,
}) => {
  await createCompany(admin);
  agreeToWidening(page);

  await test.step("restrict the folder, after a typo", async () => {
    await open(`${documents}?folder=hr`);
    await button(page, "Restrict folder").click();
    await shareWith(page, "hrr");
    await expect(reader(page, "hrr")).toContainText("Check its spelling");
    await page.getByRole("combobox", { name: "Add people or groups" }).fill("a");
    await expect(page.getByRole("option", { name: carl })).toBeVisible();
    await checkAppearance(page, "sharing-picker");

    await page.getByRole("combobox", { name: "Add people or groups" }).press("Escape");
    await button(page, "Remove hrr").click();
    await shareWith(page, "hr");
    await expect(effect(page)).toContainText("covers 3 documents in hr (2) and hr/2027 (1)");
    await expect(effect(page)).toContainText("Loses 3 documentsEveryone, except the group hr");
    await checkAppearance(page, "sharing-folder");
    await saveForManual(page, "sharing");
    expect(await readBy(admin, bob)).toHaveLength(4);

    await confirm(page, "Save");
    expect(await readBy(admin, bob)).toEqual(["leave.md"]);
    expect((await folderHR(admin)).keepWhenMoved).toBe(true);
  });

  await test.step("share one file, by the remedy that the dialog offers", async () => {
    await page.getByRole("link", { name: "offer.md" }).click();
    await button(page, "Share").click();
    await expect(page.getByRole("region", { name: "Inherited" })).toContainText("The group hrFrom the folder hr");
    await page.getByRole("combobox", { name: "Add people or groups" }).fill("Bob Stone");
    await page.getByRole("option", { name: bob }).click();
    await expect(page.getByRole("dialog")).toContainText(`${bob} cannot read it`);
    await expect(button(page, "Save")).toBeDisabled();
    await checkAppearance(page, "sharing-excluded");

    await confirm(page, "Move the file and share it");
    expect(await readBy(admin, bob)).toEqual(["leave.md", "offer.md"]);
    expect(await readBy(admin, ann)).toHaveLength(4);
    expect(await readBy(admin, carl)).toEqual(["leave.md"]);
  });

  await test.step("find out why he cannot see another", async () => {
    await open(`${documents}/salaries.md`);
    await button(page, "Share").click();
    const result = await checkPerson(page, "bob");
    await expect(result).toContainText(`${bob} cannot read this document.The rule of the folder "hr" excludes`);
    await checkAppearance(page, "sharing-check");
  });

  await test.step("share the whole folder instead", async () => {
    await shareWith(page, "carl");
    await page.getByRole("link", { name: "Share the whole folder" }).click();
    await expect(effect(page)).toContainText(`Gains 2 documents${carl}`);
    await confirm(page, "Save");
    expect(await readBy(admin, carl)).toEqual(["leave.md", "plan.md", "salaries.md"]);

    await button(page, "Change readers").click();
    await expect(await checkPerson(page, "bob")).toContainText("can read 0 of 2 documents");
  });
});

test("M11: an edit keeps the folder's setting, and what others have changed meanwhile", async ({
  page,
  open,
  admin,
}) => {
  await createCompany(admin);
  await setFolder(admin, { access: onlyHR });
  await open(`${documents}?folder=hr&dialog=folder-access`);
  const keeps = page.getByRole("checkbox", { name: "Files keep these readers" });
  await expect(keeps).not.toBeChecked();

  await shareWith(page, "amy");
  await page.getByLabel(`Access of ${amy}`).selectOption("Blocked");
  await expect(effect(page)).toContainText(`Loses 3 documents${amy}`);
  await setFolder(admin, { accessEdit: { addDeny: [`user:${ann}`] } });

  // A name that is only typed must not look as if it were saved.
  await page.getByRole("combobox", { name: "Add people or groups" }).fill("nobody, really");
  await button(page, "Save").click();
  await expect(page.getByText("Choose one match")).toBeVisible();
  await page.getByRole("combobox", { name: "Add people or groups" }).clear();
  await confirm(page, "Save");
  const edited = await folderHR(admin);
  expect([edited.access.deny, edited.keepWhenMoved]).toEqual([[`user:${amy}`, `user:${ann}`], undefined]);

  await button(page, "Change readers").click();
  await keeps.check();
  await confirm(page, "Save");
  expect(await folderHR(admin)).toEqual({ ...edited, keepWhenMoved: true });
});

test("M11: the dialog tells of public keys, and shows names as text", async ({ page, open, admin }) => {
  await createCompany(admin);
  await admin.call("GroupService/SetGroup", { group: markup, members: [`user:${bob}`] });
  await admin.call("AccessService/CreatePublicKey", { knowledgeBase: "handbook", displayName: markup });

  await open(`${documents}?dialog=folder-access`);
  await showAdvanced(page);
  await page.getByLabel("Deny").fill(`group:${markup}`);
  await expect(reader(page, markup)).toContainText("Group · 1 member");
  await expect(effect(page)).toContainText(`Loses 4 documentsWebsite visitors, with the public key ${markup}`);
  await checkAppearance(page, "sharing-advanced");
});

test("M11, INV17: an editor types an address, and sees no members or groups", async ({ page, open, admin, server }) => {
  await createCompany(admin);
  await setFolder(admin, { access: { allow: [{ principals: ["group:hr", "user:editor"] }] } });
  const dialog = page.getByRole("dialog");

  await open(`${documents}/offer.md?dialog=access`, { tenant: server.caller(admin.tenant, "editor") });
  await page.getByRole("combobox", { name: "Add people or groups" }).fill("ann");
  await expect(page.getByRole("listbox").getByRole("option")).toContainText(["For a person, type their email"]);
  await page.keyboard.press("Enter");
  await expect(button(page, "Remove ann")).toBeHidden();
  await shareWith(page, bob);
  await expect(dialog).toContainText("An admin can change that rule");
  await expect(dialog).not.toContainText("group hr");
  await checkAppearance(page, "sharing-editor");

  await button(page, `Remove ${bob}`).click();
  await shareWith(page, ann);
  await confirm(page, "Save");
  expect([await readBy(admin, ann), await readBy(admin, amy)].map((all) => all.length)).toEqual([4, 3]);

  // Now the document has a rule, which an editor changes without reading it.
  agreeToWidening(page);
  await button(page, "Share").click();
  await expect(dialog).toContainText("Only admins can see them");
  await shareWith(page, amy);
  await expect(effect(page)).toContainText(`May gain 1 document${amy}`);
  await expect(dialog).not.toContainText(ann);
  await confirm(page, "Save");
  expect([await readBy(admin, ann), await readBy(admin, amy)].map((all) => all.length)).toEqual([4, 4]);
});

test("M11: blocking one person leaves a document open to the others", async ({ page, open, admin }) => {
  await createCompany(admin);
  await open(`${documents}/leave.md?dialog=access`);
  await page.getByRole("combobox", { name: "Add people or groups" }).fill(bob);
  await expect(async () => {
    await page.getByRole("combobox", { name: "Add people or groups" }).press("Enter");
    await expect(reader(page, bob)).toBeVisible({ timeout: 500 });
  }).toPass();

  await page.getByLabel(`Access of ${bob}`).selectOption("Blocked");
  await expect(effect(page).getByRole("listitem")).toHaveText([`Loses 1 document${bob}`]);
  await confirm(page, "Save");
  expect([await readBy(admin, bob), await readBy(admin, carl)].map((all) => all.length)).toEqual([3, 4]);
});

test("M11: the change of a named rule is previewed too", async ({ page, open, admin }) => {
  await createCompany(admin);
  await admin.call("AccessRuleService/SetAccessRule", { knowledgeBase: "handbook", rule: { id: "staff", ...onlyHR } });
  await setFolder(admin, { access: { id: "staff" } });

  await open("/kbs/handbook/settings?dialog=rule&about=staff");
  await page.getByLabel("Allow").fill("group:hr, group:sales, group:slaes");
  await expect(effect(page)).toContainText("Gains 3 documentsThe group sales");
  await expect(page.getByRole("dialog")).toContainText("Nobody is known to be in the group slaes");
  await checkAppearance(page, "sharing-named-rule");
});
