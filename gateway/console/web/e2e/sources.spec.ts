import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { checkAppearance, expect, Server, test } from "./harness";

test("K6: a connector is tested, added, synced and deleted, and its failed items are shown @long", async ({
  page,
  open,
}) => {
  const site = createServer(({ url = "", headers }, answer) => {
    const pages: Record<string, string> = {
      "/sitemap.txt": `http://${headers.host}/soup\nhttp://${headers.host}/broken\n`,
      "/soup": "Soup on Friday.",
    };
    const status = headers.cookie !== "session=1" ? 401 : (pages[url] && 200) || (url === "/broken" ? 400 : 404);
    answer.writeHead(status, { "Content-Type": "text/plain" }).end(pages[url]);
  }).listen(0, "127.0.0.1");
  await once(site, "listening");
  const { port } = site.address() as AddressInfo;
  const server = new Server({ fetch: { allow_networks: ["127.0.0.1/32"], ports: [port] } });
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  try {
    const tenant = (await server.start()).caller("team");
    await tenant.kb("notes");
    await open("/kbs/notes/sources", { tenant });
    await button("New connector").click();
    await page.getByRole("textbox", { name: "ID" }).fill("canteen");
    await page.getByRole("textbox", { name: "URL" }).fill(`http://127.0.0.1:${port}/sitemap.txt`);
    await button("Test connection").click();
    await expect(page.getByRole("alert")).toContainText("401");
    await page.getByLabel("Cookie").fill("session=1");
    await button("Test connection").click();
    await expect(page.getByText("The connection works.")).toBeVisible();
    await checkAppearance(page, "sources-form");
    await button("Add connector").click();
    await expect(page.getByRole("table", { name: "Failed items" })).toContainText("/broken");
    await expect(page.getByRole("table", { name: "Runs" })).toContainText("1 new");

    await button("Edit: canteen").click();
    await expect(page.getByPlaceholder("Unchanged")).toHaveValue("");
    await page.getByRole("textbox", { name: "Exclude", exact: true }).fill("broken");
    await button("Save").click();
    await button("Sync now: canteen").click();
    await expect(page.getByRole("table", { name: "Runs" })).toContainText("1 unchanged, 1 skipped");
    await checkAppearance(page, "sources");

    await button("Delete: canteen").click();
    await button("Delete connector").click();
    await expect(page.getByText("No connectors")).toBeVisible();
  } finally {
    await server.remove();
    site.close();
  }
});

test("M4: deleting a synced document warns, and can exclude its item @long", async ({ page, open }) => {
  const entry = (href: string, type: string) =>
    `<response><href>${href}</href><propstat><prop><resourcetype>${type}</resourcetype><getetag>1</getetag></prop>` +
    "<status>HTTP/1.1 200 OK</status></propstat></response>";
  const listing = `<multistatus xmlns="DAV:">${entry("/", "<collection/>")}${entry("/menu%5B1%5D.txt", "")}</multistatus>`;
  const share = createServer(({ method }, answer) => {
    answer.writeHead(method === "GET" ? 200 : 207).end(method === "GET" ? "Soup on Friday." : listing);
  }).listen(0, "127.0.0.1");
  await once(share, "listening");
  const { port } = share.address() as AddressInfo;
  const server = new Server({ fetch: { allow_networks: ["127.0.0.1/32"], ports: [port] } });
  try {
    const tenant = (await server.start()).caller("team");
    await tenant.kb("notes");
    const connector = { type: "webdav", settings: { url: `http://127.0.0.1:${port}/` } };
    const parent = "knowledgeBases/notes";
    const name = `${parent}/connectors/share`;
    const lastRun = async () => (await tenant.call("ConnectorService/GetConnector", { name })).connector.lastRun;
    await tenant.call("ConnectorService/CreateConnector", { parent, connectorId: "share", connector });
    await tenant.call("ConnectorService/RunConnector", { name });
    await expect.poll(lastRun).toHaveProperty("endTime");
    await open("/kbs/notes/documents", { tenant });
    await page.getByRole("link", { name: "menu[1].txt" }).click();
    await page.getByRole("button", { name: "Delete", exact: true }).click();
    const dialog = page.getByRole("dialog");
    await expect(dialog).toContainText("The next run of share adds it again");
    await dialog.getByLabel("Also exclude it").check();
    await dialog.getByRole("button", { name: "Delete", exact: true }).click();
    await expect(dialog).toBeHidden();
    await tenant.call("ConnectorService/RunConnector", { name });
    await expect.poll(lastRun).toMatchObject({ skippedCount: 1 });
  } finally {
    await server.remove();
    share.close();
  }
});
