import type { Page } from "@playwright/test";
import { type Caller, checkAppearance, expect, test } from "./harness";
import { agreeToWidening, button, checkPerson, confirm, shareWith } from "./harness/controls";
import { drop, dropOn, write } from "./harness/files";
import { saveForManual } from "./harness/manual";

const address = "/kbs/handbook/documents";
const link = (page: Page, name: string) => page.getByRole("link", { name, exact: true });
const subfolder = (page: Page, name: string) => page.getByRole("listitem").filter({ has: link(page, name) });
const reports = (page: Page, text: string) => expect(page.getByRole("region", { name: "Uploads" })).toContainText(text);

/** Returns the number of documents about salaries that a member of the group hr finds, and an outsider. */
async function found(admin: Caller): Promise<number[]> {
  await admin.processed("handbook");
  const request = { knowledgeBase: "handbook", query: "salary", retrieval: { mode: "SEARCH_MODE_KEYWORD" } };
  const search = async (asUser: object) =>
    (await admin.call("SearchService/Search", { ...request, asUser })).hits ?? [];
  return [(await search({ user: "ann", groups: ["hr"] })).length, (await search({ user: "bob" })).length];
}

async function createRestrictedFolder(page: Page): Promise<void> {
  await button(page, "New folder").click();
  await page.getByRole("dialog").getByLabel("Name").fill("hr");
  await confirm(page, "Create");

  await button(page, "Restrict folder").click();
  await shareWith(page, "hr");
  await page.getByLabel("Files keep these readers").uncheck(); // so that a move would widen access
  await confirm(page, "Save");
  await expect(page.getByText("Readers: group:hr")).toBeVisible();
}

async function answer(page: Page, name: "Replace" | "Keep both"): Promise<void> {
  await page.getByRole("radio", { name }).check();
  await confirm(page, "Upload");
}

async function move(page: Page, folder: string, name: string): Promise<void> {
  await button(page, "Move or rename").click();
  await page.getByRole("textbox", { name: "Name" }).fill(name);
  await page.getByRole("combobox", { name: "Folder" }).fill(folder);
  await button(page, "Save").click();
}

test("M7: a file that is added to a restricted folder, and then replaced, stays hidden", async ({
  page,
  open,
  admin,
}) => {
  await admin.kb("handbook");
  await open(address);
  await createRestrictedFolder(page);
  await drop(page, write("pay.md", "The salary is paid in March."));
  await reports(page, "1 added");

  await link(page, "All documents").click();
  await drop(page, write("pay.md", "The salary is paid in April."));
  await answer(page, "Replace");
  await reports(page, "1 updated");

  await link(page, "pay.md").click();
  await button(page, "Replace file").click();
  await page.getByLabel("New file").setInputFiles(write("final.md", "The salary is paid in May."));
  await confirm(page, "Replace");
  await expect(page.getByText(/^Version 3 ·/)).toBeVisible();
  expect(await found(admin)).toEqual([1, 0]);
});

test("M7: a month of changes in a restricted folder shows an outsider nothing @long @manual", async ({
  page,
  open,
  admin,
  server,
}, info) => {
  const dialog = page.getByRole("dialog");
  await admin.kb("handbook");
  await open(address);

  await test.step("restrict a folder, and fill it", async () => {
    write("policies/canteen.md", "The canteen opens at noon.");
    await drop(page, info.outputPath("policies"));
    await reports(page, "1 added");
    await createRestrictedFolder(page);

    for (const path of ["hr/bands.md", "hr/Contract.txt", "hr/2027/bonus.md"]) {
      write(path, `The salary in ${path}.`);
    }
    await drop(page, info.outputPath("hr"));
    await reports(page, "3 added");
    await expect(subfolder(page, "2027")).toContainText("group:hr (from the folder hr)");
    expect(await found(admin)).toEqual([3, 0]);
    await checkAppearance(page, "folder");

    await open(address);
    await expect(subfolder(page, "hr")).toContainText("3 documents");
    await saveForManual(page, "folders");
  });

  await test.step("drop the folder again, and a table on its row", async () => {
    write("hr/bands.md", "The salary has risen.");
    write("hr/<img src=x> 100%/offer.md", "The salary that we offer.");
    await drop(page, info.outputPath("hr"));
    await reports(page, "1 added, 1 updated, 2 unchanged");

    await dropOn(subfolder(page, "hr"), write("pay.csv", "name,salary\nAnn,1\n"));
    await expect(link(page, "pay.csv")).toBeVisible();
    expect(await found(admin)).toEqual([5, 0]);
    await checkAppearance(page, "folders");
  });

  await test.step("answer once for several names", async () => {
    const newFile = write("raise.md", "A salary that must not be added to the top level.");
    await drop(page, newFile, write("bonus.md", "A salary more."), write("pay.csv", "name,salary\nAnn,2\n"));
    await page.getByRole("radio", { name: "Keep both" }).check();
    await expect(dialog.getByRole("alert")).toContainText("does not get the rule");
    await checkAppearance(page, "folders-conflict");
    await answer(page, "Replace");
    await reports(page, "2 updated");

    await link(page, "hr").click();
    for (const n of [2, 3]) {
      await drop(page, write("Contract.txt", `The salary of employee ${n}.`));
      await answer(page, "Keep both");
      await expect(link(page, `Contract (${n}).txt`)).toBeVisible();
    }
    expect(await found(admin)).toEqual([7, 0]);
  });

  await test.step("move, rename and replace a document that has its own rule and metadata", async () => {
    const { documents } = await admin.call("DocumentService/ListDocuments", {
      parent: "handbook",
      displayName: "bands.md",
    });
    const access = { allow: [{ principals: ["everyone"] }], deny: ["user:intern"] };
    const document = { name: documents[0].name, access, metadata: { owner: "payroll" } };
    await admin.call("DocumentService/UpdateDocument", { document, updateMask: "access,metadata" });

    await link(page, "bands.md").click();
    await move(page, "hr/archive", "grades.md");
    await expect(link(page, "hr/archive")).toBeVisible();
    await button(page, "Replace file").click();
    await page.getByLabel("New file").setInputFiles(write("export.html", "<p>The salary by grade.</p>"));
    await checkAppearance(page, "document-replace");
    await confirm(page, "Replace");
    await expect(page.getByRole("heading", { name: "grades.html" })).toBeVisible();

    await page.getByRole("tab", { name: "details" }).click();
    await expect(page.getByRole("tabpanel")).toContainText(/payroll.*user:intern/);
    await checkAppearance(page, "document-in-folder");
    await button(page, "Change access").click();
    await expect(await checkPerson(page, "bob")).toContainText(/folder "?hr/);
    await button(dialog, "Cancel").click();
  });

  await test.step("decline to widen access", async () => {
    await move(page, "policies", "grades.html");
    await expect(dialog.getByRole("alert")).toContainText("would widen access");
    await checkAppearance(page, "document-move");

    await open(`${address}?folder=hr&dialog=folder-access`);
    await page.getByLabel("Access of everyone else").selectOption("open");
    await button(page, "Save").click();
    await expect(dialog.getByRole("alert")).toContainText("would widen access");
    expect(await found(admin)).toEqual([7, 0]);
  });

  await test.step("look as an outsider", async () => {
    await open(address, { tenant: server.caller(admin.tenant, "editor") });
    await expect(page.getByRole("table").getByRole("link")).toHaveText(["canteen.md"]);
    await expect(page.getByRole("list", { name: "Subfolders" }).getByRole("link")).toHaveText(["policies"]);
  });

  await test.step("empty one subfolder, and lift the rule", async () => {
    await open(`${address}?folder=hr`);
    await link(page, "<img src=x> 100%").click();
    await page.getByLabel("Select all matching documents").check();
    await button(page, "Delete").click();
    await confirm(page, "Delete");

    agreeToWidening(page);
    await link(page, "hr").click();
    await button(page, "Change readers").click();
    await page.getByLabel("Access of everyone else").selectOption("open");
    await confirm(page, "Save");
    expect(await found(admin)).toEqual([6, 6]);
  });
});

test("M10: a restricted folder that is dropped again under another name stays restricted", async ({
  page,
  open,
  admin,
}, info) => {
  await admin.kb("handbook");
  const access = { allow: [{ principals: ["group:hr"] }] };
  await admin.call("AccessRuleService/SetFolderAccess", { knowledgeBase: "handbook", folder: "hr", access });
  await open(address);

  for (const folder of ["hr", "people"]) {
    write(`${folder}/bands.md`, "The salary bands.");
    write(`${folder}/bonus.md`, "The salary has a bonus.");
  }
  await drop(page, info.outputPath("hr"));
  await reports(page, "2 added");

  await drop(page, info.outputPath("people"));
  await answer(page, "Keep both");
  await expect(subfolder(page, "people")).toContainText("2 documents");
  expect((await found(admin))[1]).toBe(0);
});
