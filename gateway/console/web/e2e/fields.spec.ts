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
