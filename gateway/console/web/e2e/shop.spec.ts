import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { checkAppearance, expect, root, test } from "./harness";
import { button } from "./harness/controls";
import { saveForManual } from "./harness/manual";

const example = join(root, "examples/shop");
const files: Record<string, [name: string, type: string]> = {
  "/": ["index.html", "text/html"],
  "/shop.js": ["shop.js", "text/javascript"],
  "/style.css": ["style.css", "text/css"],
};

/** What the shop's owner has pasted into the page. */
const pasted = { server: "", key: "" };
const site = createServer(({ url = "" }, response) => {
  const [name, type] = files[url] ?? [];
  if (!name) {
    response.writeHead(404).end();
    return;
  }
  const text = readFileSync(join(example, name), "utf8");
  response
    .writeHead(200, { "Content-Type": `${type}; charset=utf-8` })
    .end(text.replace("http://127.0.0.1:8080", pasted.server).replace("PUBLIC_KEY", pasted.key));
});

test.beforeAll(() => once(site.listen(0, "127.0.0.1"), "listening"));
test.afterAll(() => site.close());

test("L7: the example shop searches, sorts, pages and counts with a public key @manual", async ({ page, server }) => {
  const home = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  await server.cli("kb", "create", "shop");
  await server.cli("doc", "import", "shop", join(example, "products.csv"), "--wait");
  pasted.server = server.url;
  pasted.key = (await server.cli("key", "public", "shop", "--origin", home)).stdout.trim();

  const status = page.getByRole("status");
  const names = page.getByRole("heading", { level: 2 });
  const option = (name: string) => page.getByRole("checkbox", { name, exact: true });

  await page.goto(home);
  await expect(status).toHaveText("36 products, showing 1 to 12");
  await button(page, "Next").click();
  await expect(status).toHaveText("36 products, showing 13 to 24");
  await expect(option("Kitchen 15")).toBeVisible();
  await checkAppearance(page, "shop");

  await page.getByRole("searchbox").fill("kett");
  await expect(status).toHaveText("7 products");
  await saveForManual(page, "shop");
  await expect(button(page, "Next")).toBeDisabled();

  // The other brands keep their counts, and the other facets follow.
  await option("Norvik 4").press("Space");
  await expect(option("Kitchen 4")).toBeVisible();
  await expect(option("Norvik 4")).toBeFocused();
  await option("Quillby 2").click();
  await expect(status).toHaveText("6 products");

  await page.getByRole("combobox").selectOption("Highest price");
  await expect(names).toHaveText([
    "Gooseneck kettle",
    "Copper kettle",
    "Glass kettle",
    "Compact kettle",
    "Travel kettle",
    "Ceramic kettle",
  ]);
  await option("€25 to €50 2").click();
  await expect(names).toHaveText(["Compact kettle", "Travel kettle"]);

  await page.getByRole("searchbox").fill("something to make tea");
  await expect(status).toContainText("No exact match");
});
