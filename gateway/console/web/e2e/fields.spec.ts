import { writeFile } from "node:fs/promises";
import { expect, test } from "./harness";

test("L7: the settings prepare a hidden field without hiding it @long", async ({ page, server, open }) => {
  await server.cli("kb", "create", "prepared");
  await open("/kbs/prepared/settings", { tenant: server.caller("dev") });

  await page.getByLabel("Prepare to hide").fill("cost");
  await page.keyboard.press("Enter");
  await expect(page.getByText("Saved", { exact: true })).toBeVisible();

  const { stdout } = await server.cli("kb", "get", "prepared", "--json");
  expect(JSON.parse(stdout).knowledgeBase.config.fields).toEqual({ nextHidden: "cost" });
});

test("L7: the settings rank by popularity and group variants @long", async ({ page, server, open }, info) => {
  const file = info.outputPath("clothes.csv");
  await writeFile(file, "id,name,product,sales\n1,Linen cap,cap,1\n2,Linen top,top,50\n3,Linen top,top,900\n");
  await server.cli("kb", "create", "clothes");
  await server.cli("doc", "import", "clothes", file, "--wait");
  await open("/kbs/clothes/settings", { tenant: server.caller("dev") });

  await page.getByLabel("Popularity field").fill("sales");
  await page.getByLabel("Group by").fill("product");
  await page.keyboard.press("Enter");
  await expect(page.getByText("Saved", { exact: true })).toBeVisible();

  await open("/kbs/clothes/search?q=linen", { tenant: server.caller("dev") });
  await expect(page.getByText("popularity ×")).toHaveText([/×1\.00 · group top/, /×0\.70 · group cap/]);

  await open("/kbs/clothes/search?q=linen&popularity=sales+asc", { tenant: server.caller("dev") });
  await expect(page.getByText("popularity ×")).toHaveText([/group cap/, /group top/]);
});
