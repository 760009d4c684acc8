import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "@playwright/test";
import { type Caller, checkAppearance, duringOutage, expect, markup, Server, tabTo, test } from "./harness";
import { drop, write } from "./harness/files";

const address = "/kbs/notes/documents";
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const row = (page: Page, name: string) => page.getByRole("row").filter({ has: page.getByRole("link", { name }) });
const choose = (page: Page, name: string, text: string | Buffer) =>
  page.locator("input[type=file][multiple]").setInputFiles({ name, mimeType: "", buffer: Buffer.from(text) });
const listed = async (caller: Caller, more = {}) =>
  (await caller.call("DocumentService/ListDocuments", { parent: "notes", ...more })).documents ?? [];
const add = (caller: Caller, displayName: string, text = "Tea is free.") =>
  caller.call("DocumentService/CreateDocument", { spec: { knowledgeBase: "notes", displayName }, text });

async function act(page: Page, action: string): Promise<void> {
  await button(page, action).click();
  await page.getByRole("dialog").getByRole("button", { name: action }).click();
}

test("J1: folders are dropped, updated and kept apart, and a large file arrives whole @long", async ({
  page,
  open,
  admin,
}, info) => {
  for (const path of ["a/keys.md", "a/docs/tea.md", "a/.git/config", "a/logo.png", "b/keys.md"]) {
    write(path, `This is ${path}.`);
  }
  await admin.kb("notes");
  await open(address);
  await expect(page.getByText("No documents yet")).toBeVisible();
  await checkAppearance(page, "documents-empty");
  await drop(page, info.outputPath("a"));
  await expect(page.getByText("2 added, 2 skipped")).toBeVisible();
  await expect(page.getByText("Skipped file types: .png")).toBeVisible();
  await expect(row(page, "docs/tea.md")).toContainText("ready");
  // The id that client/sources/testdata/names.json has for all clients.
  await expect(page.getByRole("link", { name: "keys.md" })).toHaveAttribute("href", /keys\.md-16af9751$/);

  write("a/keys.md", "Keys change each month.");
  await page.locator("input[webkitdirectory]").setInputFiles(info.outputPath("a"));
  await expect(page.getByText("1 updated, 1 unchanged")).toBeVisible();
  await drop(page, info.outputPath("b"));
  await expect(row(page, "keys.md")).toHaveCount(2);

  const large = Buffer.alloc(9 << 20, "\0\x01\x02");
  writeFileSync(info.outputPath("large.bin"), large);
  await drop(page, info.outputPath("large.bin"));
  await expect(row(page, "large.bin")).toContainText("9.4 MB");
  expect(await listed(admin, { sha256: [createHash("sha256").update(large).digest("hex")] })).toHaveLength(1);
});

test("O5: behind a proxy that limits requests, a file is sent in smaller parts, or the error names the proxy", async ({
  page,
  open,
  admin,
}) => {
  let limit = 1 << 20;
  await page.route(/DocumentService\/(AppendUpload|CreateDocument)$/, (route) =>
    (route.request().postDataBuffer()?.length ?? 0) > limit
      ? route.fulfill({ status: 413, contentType: "text/html", body: "<h1>413 Request Entity Too Large</h1>" })
      : route.fallback(),
  );
  await admin.kb("notes");
  await open(address);

  const large = Buffer.alloc(1_500_000, "\0\x01\x02");
  await choose(page, "large.bin", large);
  await expect(row(page, "large.bin")).toContainText("1.5 MB");
  expect(await listed(admin, { sha256: [createHash("sha256").update(large).digest("hex")] })).toHaveLength(1);

  limit = 1000;
  await choose(page, "tea.md", "Tea is free. ".repeat(100));
  await expect(page.getByText(/A proxy in front of the server rejected/)).toBeVisible();
});

test("P18: a folder of small files takes few API calls, and a refused file has its own error", async ({
  page,
  open,
  admin,
  server,
}, info) => {
  for (const folder of ["a", "b"]) {
    mkdirSync(info.outputPath(folder), { recursive: true });
    for (let n = 0; n < 10; n++) {
      writeFileSync(info.outputPath(folder, `${n}.md`), `Note ${n} of ${folder}.`);
    }
  }
  const calls: string[] = [];
  page.on("request", (request) =>
    calls.push(...(/(BatchUploadDocuments|CreateDocument)$/.exec(request.url())?.slice(1) ?? [])),
  );
  await admin.kb("notes");
  await open(address);
  await expect(page.getByText("No documents yet")).toBeVisible();

  await drop(page, info.outputPath("a"), info.outputPath("b"));
  await expect(page.getByText("20 added")).toBeVisible();
  expect(await listed(admin)).toHaveLength(20);
  expect(calls.splice(0)).toEqual(["BatchUploadDocuments"]);

  writeFileSync(info.outputPath("a/3.md"), "Changed.");
  writeFileSync(info.outputPath("a/new.md"), "One too many.");
  const limitOverrides = { documentsPerKnowledgeBase: 20 };
  await server.operator().call("TenantAdminService/UpdateTenant", { name: admin.tenant, limitOverrides });
  await drop(page, info.outputPath("a"));
  await expect(page.getByText("1 updated, 9 unchanged, 1 rejected")).toBeVisible();
  await expect(page.getByText(/new\.md: .*20 documents/)).toBeVisible();
  expect(calls).toEqual(["BatchUploadDocuments", "CreateDocument"]);
});

test("J1, J3: documents are filtered, labelled, retried and deleted by keyboard", async ({
  page,
  open,
  admin,
  server,
}) => {
  await admin.kb("notes", {
    "keys.md": "# Signing keys\n\nThey change.",
    "broken.docx": "PK\x03\x04 no",
    "blank.txt": " ",
  });
  await add(admin, markup);
  await open(address);
  await tabTo(button(page, "ready 2"), "Enter");
  await expect(row(page, "broken.docx")).toBeHidden();
  await tabTo(page.getByLabel("Select keys.md"), "Space");
  await tabTo(button(page, "Edit metadata"), "Enter");
  await page.reload();
  await expect(page.getByRole("dialog")).toContainText("Edit metadata: 1 document");
  await tabTo(page.getByLabel("Key", { exact: true }));
  for (const text of ["owner", "N", "1234567890123456789"]) {
    await page.keyboard.type(text);
    await page.keyboard.press("Tab");
  }
  await checkAppearance(page, "documents-metadata");
  await tabTo(button(page, "Save"), "Enter");
  await expect(row(page, "keys.md")).toContainText("owner: 1234567890123456789");
  expect((await listed(admin))[0].typedMetadata).toEqual({
    owner: { number: Number("1234567890123456789"), decimal: "1234567890123456789" },
  });

  await button(page, "all 4").click();
  await expect(row(page, "broken.docx")).toContainText("failed");
  await page.getByLabel("Select all matching documents").check();
  await act(page, "Retry");
  await expect(page.getByText("1 document requeued, 3 skipped.")).toBeVisible();
  await page.getByLabel("Select all matching documents").check();
  await page.getByLabel("Select keys.md").uncheck();
  await checkAppearance(page, "documents");
  await tabTo(button(page, "Delete"), "Enter");
  await add(admin, "late.txt");
  await expect(row(page, "late.txt")).toBeVisible();
  await tabTo(page.getByRole("dialog").getByRole("button", { name: "Delete" }), "Enter");
  await expect(page.getByRole("table").getByRole("link")).toHaveText(["late.txt", "keys.md"]);

  await open(`${address}?q=KEY&all=1&do=delete`, { tenant: server.caller(admin.tenant, "viewer") });
  await expect(page.getByRole("table").getByRole("link")).toHaveText(["keys.md"]);
  const selection = page.getByRole("table").getByRole("checkbox");
  await expect(selection.or(button(page, "Choose files")).or(button(page, "Delete"))).toHaveCount(0);
});

test("J1: uploads and live states go on when the server is back @long", async ({ page, open, admin, server }) => {
  await admin.kb("notes", { "keys.md": "Keys change." });
  await open(address);
  await expect(button(page, "ready 1")).toBeVisible();
  await duringOutage(page, server, () => choose(page, "meanwhile.txt", "Sent while it was away."));
  await expect(button(page, "ready 2")).toBeVisible();
  await add(admin, "later.txt");
  await expect(row(page, "later.txt")).toContainText("ready");
});

test("J1: URLs are added, and a document says why it waits and until when @long", async ({ page, open }) => {
  const site = createServer(({ url }, answer) => {
    answer.writeHead(url === "/busy" ? 503 : 200, { "Content-Type": "text/plain" }).end("Soup on Friday.");
  }).listen(0, "127.0.0.1");
  await once(site, "listening");
  const { port } = site.address() as AddressInfo;
  const server = new Server({ fetch: { allow_networks: ["127.0.0.1/32"], ports: [port] } }, ["--tier", "starter"]);
  try {
    const tenant = (await server.start()).caller("small");
    await tenant.kb("notes");
    await open(`${address}?do=urls`, { tenant });
    await page.getByRole("textbox", { name: "URLs" }).fill("soup");
    await button(page, "Add").click();
    await expect(page.getByText("soup must start with https://")).toBeVisible();
    await checkAppearance(page, "documents-urls");
    await page
      .getByRole("textbox", { name: "URLs" })
      .fill(`http://127.0.0.1:${port}/soup\nhttp://127.0.0.1:${port}/busy`);
    await button(page, "Add").click();
    await expect(row(page, "/soup")).toContainText("ready");
    await expect(row(page, "/busy")).toContainText(/Next attempt in .*503/);
    await page.getByLabel("Select all matching documents").check();
    await act(page, "Cancel processing");
    await expect(row(page, "/busy")).toContainText("cancelled");

    // Exceed the limit, even if 20 documents share each operation and the one-minute window resets meanwhile.
    const limitOverrides = { vectorOperationsPerMinute: 2 };
    await server.operator().call("TenantAdminService/UpdateTenant", { name: tenant.tenant, limitOverrides });
    for (let n = 0; n < 200; n++) {
      await add(tenant, `barn-${n}.txt`, `Die Ernte liegt in der Scheune ${n}.`);
    }
    await page.getByRole("button", { name: /^processing/ }).click();
    await expect(page.getByText(/Resumes in .*rate limit for vector operations was reached/).first()).toBeVisible();
    await checkAppearance(page, "documents-waiting");
  } finally {
    await server.remove();
    site.close();
  }
});

test("J1, J3: a draft shows its chunks, and is added as it was shown @long", async ({ page, open, admin }) => {
  await admin.kb("notes");
  await open(address);
  await tabTo(page.getByRole("link", { name: "Drafts" }), "Enter");
  await tabTo(button(page, "New draft"), "Enter");
  await page.getByLabel("Name").fill(markup);
  await page.keyboard.press("Enter");
  const sentences = Array.from({ length: 8 }, (_, n) => `Room ${n} has a table, a lamp and a window.`);
  await choose(page, "rooms.txt", `${sentences.join(" ")} ${markup}`);
  await expect(page.getByRole("article")).toHaveCount(1);
  await choose(page, "broken.docx", "PK\x03\x04 no");
  await page.getByLabel("Target size (words)").fill("30");
  await page.getByLabel("Maximum size (words)").fill("40");
  await page.keyboard.press("Enter");
  await expect(page.getByText("1 failed to parse")).toBeVisible();
  await page.reload();
  await expect(page.getByRole("article").nth(2)).toBeVisible();
  const chunkCount = await page.getByRole("article").count();
  await checkAppearance(page, "documents-draft");
  await tabTo(button(page, "Remove broken.docx"), "Enter");
  await expect(page.getByText("broken.docx")).toBeHidden();
  expect(await listed(admin)).toEqual([]);
  await tabTo(button(page, "Add to knowledge base"), "Enter");
  await expect(row(page, "rooms.txt")).toContainText("ready");
  expect(await listed(admin)).toMatchObject([{ chunkCount }]);

  await admin.call("DraftService/CreateDraft", { parent: "notes", draftId: "may" });
  await page.getByRole("link", { name: "Drafts" }).click();
  await expect(page.getByRole("link", { name: "may" })).toBeVisible();
  await checkAppearance(page, "documents-drafts");
  await page.getByRole("link", { name: "may" }).click();
  await act(page, "Discard");
  await expect(row(page, "rooms.txt")).toBeVisible();
  expect(await admin.call("DraftService/ListDrafts", { parent: "notes" })).toEqual({});
});

test("J1: a long list jumps to its end, keeps its place, and is deleted at once @long", async ({
  page,
  open,
  admin,
}) => {
  await admin.kb("notes", { "first.txt": "The oldest." });
  for (let n = 0; n < 600; n += 20) {
    await Promise.all(Array.from({ length: 20 }, (_, i) => add(admin, `note-${n + i}.txt`, " ")));
  }
  await open(address);
  await tabTo(page.getByRole("region", { name: "List" }), "End");
  await expect(row(page, "first.txt")).toBeInViewport();
  expect(await page.getByRole("row").count()).toBeLessThan(40);
  await expect(page).toHaveURL(/at=59\d/);
  await page.reload();
  await expect(page.locator("[aria-rowindex='600'] a")).toBeInViewport();
  await page.getByLabel("Filter by name").fill("NOTE");
  await expect(button(page, "all 600")).toBeVisible();
  await page.getByLabel("Select all matching documents").check();
  await act(page, "Delete");
  await expect(page.getByText("600 documents deleted.")).toBeVisible();
  await open(`${address}?at=590`);
  await expect(page.getByRole("table").getByRole("link")).toHaveText(["first.txt"]);
});

test("K9: vision is turned on, and the documents with warnings are reprocessed @long", async ({
  page,
  open,
  admin,
}) => {
  await admin.kb("notes");
  await add(admin, "plain.txt");
  const spec = { knowledgeBase: "notes", displayName: "odd.eml", mediaType: "message/rfc822" };
  await admin.call("DocumentService/CreateDocument", { spec, text: "This has no header." });
  await admin.processed("notes");

  await open("/kbs/notes/settings");
  await page.getByLabel("Pages that the LLM reads").selectOption("All pages");
  await page.locator("form", { hasText: "Pages that the LLM reads" }).getByRole("button", { name: "Save" }).click();
  await expect(page.getByText("Saved")).toBeVisible();
  const { knowledgeBase } = await admin.call("KnowledgeBaseService/GetKnowledgeBase", { name: "notes" });
  expect(knowledgeBase.config.vision).toEqual({ pages: "VISION_PAGES_ALL" });

  await page.getByRole("link", { name: "documents with warnings" }).click();
  await expect(row(page, "odd.eml")).toContainText("no email header");
  await checkAppearance(page, "documents-warnings");
  await page.getByLabel("Select all matching documents").check();
  await act(page, "Reprocess");
  await expect(page.getByText(/^1 document [a-z ]+\.$/)).toBeVisible();
  await page.getByLabel("With warnings").click();
  await expect(row(page, "plain.txt")).toBeVisible();
});
