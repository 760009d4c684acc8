import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "@playwright/test";
import {
  binary,
  type Caller,
  checkAppearance,
  duringOutage,
  env,
  expect,
  markup,
  Server,
  tabTo,
  test,
} from "./harness";
import { buildPdf } from "./harness/pdf";

const at = "/kbs/notes/documents";
const nameOf = (id: string) => `knowledgeBases/notes/documents/${id}`;
const pane = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const selected = (page: Page) => pane(page, "Chunks").locator("[aria-current=true]");
const marked = async (page: Page) => (await page.locator("mark").allTextContents()).join("");

/** Returns the URL parameters with the offsets of some words in a document's text. */
async function cite(caller: Caller, id: string, words: string): Promise<string> {
  const { text, version } = await caller.call("DocumentService/GetDocumentText", {
    name: nameOf(id),
    maxBytes: 1 << 20,
  });
  const from = Buffer.from(text).indexOf(words);
  expect(from).toBeGreaterThanOrEqual(0);
  return `${at}/${id}?version=${version}&from=${from}&to=${from + Buffer.byteLength(words)}`;
}

async function downloaded(page: Page, button: string): Promise<string> {
  const download = page.waitForEvent("download");
  await tabTo(page.getByRole("button", { name: button, exact: true }), "Enter");
  return (await download).path();
}

test("J1: text and chunks mark each other, by bytes, far into a long document", async ({ page, admin, open }) => {
  const room = (n: number) =>
    `Raum ${n} heißt 会議室 🌾 und öffnet früh. ${"Wer ihn bucht, räumt ihn danach auf. ".repeat(5)}Ende ${n}.`;
  const text = `${Array.from({ length: 108 }, (_, n) => room(n)).join("\n\n")} ${markup}`;
  await admin.kb(
    "notes",
    { "rooms.txt": text },
    { config: { chunking: { targetWords: 40, maxWords: 50, overlapSentences: 1 } } },
  );
  const { chunks } = await admin.call("DocumentService/ListChunks", { parent: nameOf("rooms.txt"), pageSize: 500 });
  const chunkOf = (n: number) => chunks.find(({ text }: { text: string }) => text.includes(`Raum ${n} `));
  await open(await cite(admin, "rooms.txt", "105 heißt 会議室 🌾 und"));
  await expect.poll(() => marked(page)).toBe("105 heißt 会議室 🌾 und");
  await expect(page.locator("mark")).toBeInViewport();
  await expect(selected(page)).toContainText("Raum 105 ");
  await expect(pane(page, "Text")).toContainText(markup);
  await expect(pane(page, "Text")).not.toContainText("Raum 5 ");
  await checkAppearance(page, "document-text");

  await tabTo(selected(page), "ArrowDown");
  await expect.poll(() => marked(page)).toBe(chunks[chunks.indexOf(chunkOf(105)) + 1].text);
  await tabTo(page.getByRole("button", { name: "Previous part" }), "Enter");
  await pane(page, "Text").getByText("Raum 60 ").click();
  await expect(selected(page)).toContainText("Raum 60 ");
  await expect(selected(page)).toBeInViewport();
  await page.reload();
  await expect.poll(() => marked(page)).toBe(chunkOf(60).text);
  await expect(page.locator("mark").first()).toBeInViewport();

  await open(`${at}/rooms.txt?chunk=999999&page=-1&from=x&to=1e9&tab=pages`);
  await expect(pane(page, "Text")).toContainText("Raum 107 ");
});

test("J1: a citation in a PDF is marked on its page @long", async ({ page, admin, open }) => {
  const goods = ["wheat", "barley", "oats", "rye", "millet", "spelt", "maize"];
  const line = (p: number, n: number) =>
    `Silo ${p}-${n} of the ${["north", "Zürich", "river"][p]} yard takes ${goods[n % 7]}, up to ${37 * n + p} tonnes in a year.`;
  const pdf = buildPdf([0, 1, 2].map((p) => Array.from({ length: 33 }, (_, n) => line(p, n))));
  await admin.kb("notes", { "silos.pdf": pdf });
  await open(await cite(admin, "silos.pdf", line(1, 28)));
  await expect(page.locator("mark")).toBeInViewport();
  await expect(page.getByLabel("Go to page")).toHaveValue("2");
  const points = await page.locator("mark").evaluate((mark: HTMLElement) => {
    const scale = 600 / (mark.parentElement?.clientWidth ?? 0);
    return { left: mark.offsetLeft * scale, bottom: (mark.offsetTop + mark.offsetHeight) * scale };
  });
  expect(Math.abs(points.left - 50)).toBeLessThan(3);
  expect(Math.abs(points.bottom - (60 + 20 * 28))).toBeLessThan(6);
  await checkAppearance(page, "document-pdf");

  // Chunks from the first release can span pages, and so can any link.
  const from = /from=\d+/.exec(page.url())?.[0] ?? "";
  await open((await cite(admin, "silos.pdf", line(2, 0))).replace(/from=\d+/, from));
  await page.getByRole("button", { name: "The highlight continues on the next page" }).click();
  await expect(pane(page, "Page")).toContainText(line(2, 0));
  await expect(page.locator("mark").first()).toBeInViewport();
  await expect(page.getByLabel("Go to page")).toHaveValue("3");
  await page.goBack();

  await tabTo(page.getByRole("button", { name: "Next page", exact: true }), "Enter");
  await pane(page, "Page").getByText(line(2, 20)).click();
  await expect(selected(page)).toContainText(line(2, 20));
  await page.reload();
  await expect(page.locator("mark").first()).toBeInViewport();
  await tabTo(page.getByRole("tab", { name: "Pages" }), "ArrowRight");
  await expect.poll(() => marked(page)).toContain(line(2, 20));
  expect(readFileSync(await downloaded(page, "Download")).equals(pdf)).toBe(true);
});

test("J1: what MCP cites leads here, and says so when its version is replaced @long", async ({
  page,
  admin,
  server,
  open,
}) => {
  await admin.kb("notes", { hours: "The office opens at eight." });
  const answer = await fetch(`${server.url}/mcp`, {
    method: "POST",
    headers: {
      Authorization: `Bearer ${admin.token}`,
      "Content-Type": "application/json",
      Accept: "application/json, text/event-stream",
    },
    body: JSON.stringify({
      jsonrpc: "2.0",
      id: 1,
      method: "tools/call",
      params: { name: "search", arguments: { query: "office opens" } },
    }),
  });
  const { url } = JSON.parse((await answer.json()).result.content[0].text).results[0];
  await open(url.replace(`${server.url}/console`, ""), { tenant: server.caller(admin.tenant, "viewer") });
  await expect(page.locator("mark")).toHaveText("The office opens at eight.");
  await duringOutage(page, server);

  const spec = {
    knowledgeBase: "notes",
    documentId: "hours",
    displayName: markup,
    mediaType: "text/plain",
    metadata: { [markup]: markup },
  };
  await admin.call("DocumentService/CreateDocument", { spec, text: "The office opens at nine." });
  await expect(page.getByText("This link points to version 1, which has been replaced")).toBeVisible();
  await expect(pane(page, "Text")).toContainText("nine");
  await expect(page.locator("mark")).toHaveCount(0);
  await page.reload();
  await expect(page.getByRole("blockquote")).toHaveText("The office opens at eight.");
  await expect(page.getByRole("button", { name: /Delete|Reprocess/ })).toHaveCount(0);
  await checkAppearance(page, "document-replaced");
  await page.getByRole("tab", { name: "Details" }).click();
  await expect(pane(page, "Metadata")).toContainText(markup + markup);
  await checkAppearance(page, "document-details");
});

test("J1: stages, tries and the error of each version @long", async ({ page, open }) => {
  const statuses = [503, 404];
  const site = createServer((_, response) =>
    response.writeHead(statuses.shift() ?? 200, { "Content-Type": "text/plain" }).end("Open at eight."),
  );
  await once(site.listen(0, "127.0.0.1"), "listening");
  const { port } = site.address() as AddressInfo;
  const server = new Server({ fetch: { allow_networks: ["127.0.0.1/32"], ports: [port] } });
  try {
    const tenant = (await server.start()).caller("team");
    await tenant.kb("notes");
    await tenant.call("DocumentService/CreateDocument", {
      spec: { knowledgeBase: "notes", documentId: "page" },
      url: `http://127.0.0.1:${port}/hours`,
    });
    await open(`${at}/page?tab=history`, { tenant });
    await expect(page.getByRole("alert")).toContainText(/Fetching failed: .*404.*2 attempts/);
    await expect(pane(page, "Version 1").getByRole("row")).toContainText([
      /Queued.* m?s/,
      /Fetching.*503/,
      /Waiting to retry/,
      /Fetching.*404/,
    ]);
    await checkAppearance(page, "document-history");

    await tabTo(page.getByRole("button", { name: "Reprocess" }), "Enter");
    await expect(pane(page, "Version 2")).toContainText(/1 attempt.*searchable.*ready.*Fetching.*Parsing.*Embedding/);
    await page.reload();
    await expect(pane(page, "Version 1")).toContainText(/2 attempts.*replaced/);
  } finally {
    site.close();
    await server.remove();
  }
});

test("J1: a deleted document leaves a receipt that the program verifies @long", async ({ page, admin, open }) => {
  await admin.kb("notes", { hours: "The office opens at eight.", other: "Keys are at the desk." });
  await open(`${at}/hours`);
  await tabTo(page.getByRole("button", { name: "Delete" }), "Enter");
  await page.reload();
  await expect(page.getByRole("dialog")).toBeVisible();
  await checkAppearance(page, "document-delete");
  await tabTo(page.getByRole("dialog").getByRole("button", { name: "Delete" }), "Enter");
  await expect(pane(page, "This document was erased")).toContainText("1 source, 1 chunk");
  await admin.call("DocumentService/DeleteDocument", { name: nameOf("other") });
  await checkAppearance(page, "document-receipt");

  await page.reload();
  const files = [
    await downloaded(page, "Download receipt"),
    "--public-key",
    await downloaded(page, "Download public key"),
  ];
  expect(execFileSync(binary, ["receipt", "verify", ...files], { encoding: "utf8", env })).toContain(nameOf("hours"));
  await open(`${at}/never`);
  await expect(page.getByText("Document not found")).toBeVisible();
});
