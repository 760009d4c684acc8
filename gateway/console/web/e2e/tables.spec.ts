import { checkAppearance, expect, test } from "./harness";

test("L8: an editor declares the total row and a type of a table @long", async ({ page, open, admin }) => {
  const dialog = page.getByRole("dialog");
  const text = "Area,Votes\nEast,23117\nWest,40952\nFreedonia,64069\n";
  await admin.kb("polls", { "votes.csv": text });

  await open("/kbs/polls/documents");
  await page.getByRole("link", { name: "Tables" }).click();
  await expect(page.getByRole("alert")).toContainText("may be a total");
  await checkAppearance(page, "tables");

  await page.getByRole("button", { name: "Declare: votes.csv" }).click();
  await dialog.getByLabel("Texts of the total rows").fill("Fredonia");
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(dialog).toContainText("does not fit the file");
  await checkAppearance(page, "declare-table");

  await dialog.getByLabel("Texts of the total rows").fill("Freedonia");
  await dialog.getByLabel("Votes", { exact: true }).selectOption("text");
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("heading", { name: "votes.csv (2 rows)" })).toBeVisible();
  await expect(page.getByRole("row", { name: /Votes/ })).toContainText("text");

  await page.getByRole("button", { name: "Edit declaration: votes.csv" }).click();
  await expect(dialog.getByLabel("Texts of the total rows")).toHaveValue("Freedonia");
});
