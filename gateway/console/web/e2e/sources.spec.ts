import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, looksRight, Server, test } from "./harness";

test("K6: a source is tested, added, synced and deleted, and its failed items are shown", async ({ page, open }) => {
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
    await button("New source").click();
    await page.getByRole("textbox", { name: "ID" }).fill("canteen");
    await page.getByRole("textbox", { name: "URL" }).fill(`http://127.0.0.1:${port}/sitemap.txt`);
    await button("Test connection").click();
    await expect(page.getByRole("alert")).toContainText("401");
    await page.getByLabel("Cookie").fill("session=1");
    await button("Test connection").click();
    await expect(page.getByText("The connection works.")).toBeVisible();
    await looksRight(page, "sources-form");
    await button("Add source").click();
    await expect(page.getByRole("table", { name: "Failed items" })).toContainText("/broken");
    await expect(page.getByRole("table", { name: "Runs" })).toContainText("1 new");

    await button("Edit: canteen").click();
    await expect(page.getByPlaceholder("Unchanged")).toHaveValue("");
    await page.getByRole("textbox", { name: "Exclude", exact: true }).fill("broken");
    await button("Save").click();
    await button("Sync now: canteen").click();
    await expect(page.getByRole("table", { name: "Runs" })).toContainText("1 unchanged, 1 skipped");
    await looksRight(page, "sources");

    await button("Delete: canteen").click();
    await button("Delete source").click();
    await expect(page.getByText("No sources")).toBeVisible();
  } finally {
    await server.remove();
    site.close();
  }
});
