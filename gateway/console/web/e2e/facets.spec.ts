import { expect, test } from "./harness";

test("L5: facets narrow the list, and a query gets suggestions @long", async ({ page, admin, open }) => {
  await admin.kb("handbook", { "canteen.md": "# Canteen\n\nSoup on Fridays.", "travel.txt": "Trains are paid back." });
  await open("/kbs/handbook/documents");
  await page.getByRole("button", { name: "Show facets" }).click();
  const markdown = page.getByRole("button", { name: "text/markdown (1)" });
  await markdown.click();
  await expect(page.getByLabel("Filter expression")).toHaveValue('type = "text/markdown"');
  await expect(page.getByRole("link", { name: "travel.txt" })).toHaveCount(0);
  await markdown.click();
  await expect(page.getByRole("link", { name: "travel.txt" })).toBeVisible();

  await open("/kbs/handbook/ask");
  await page.getByLabel("Query").fill("cant");
  await expect(page.locator("datalist option")).toHaveAttribute("value", "Canteen");
});
