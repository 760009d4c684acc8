import { expect, type Locator, type Page } from "@playwright/test";

export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name, exact: true });
}

/** Locates the body rows of a table. */
export function rows(page: Page, table: string): Locator {
  return page.getByRole("table", { name: table }).locator("tbody tr");
}

/** Presses a button of the open dialog, and waits until that has closed. */
export async function confirm(page: Page, action: string): Promise<void> {
  await button(page.getByRole("dialog"), action).press("Enter");
  await expect(page.getByRole("dialog")).toBeHidden();
}

/** Answers yes whenever the console asks before it widens access. Otherwise Playwright answers no. */
export function agreeToWidening(page: Page): void {
  page.on("dialog", (question) => question.accept());
}

/** Adds a person or a group to the open sharing dialog, by the first match of a text. */
export async function shareWith(page: Page, text: string): Promise<void> {
  await page.getByRole("combobox", { name: "Add people or groups" }).fill(text);
  await page.getByRole("option", { name: text }).first().click();
}

/** Opens the part of the sharing dialog in which a rule is typed with IDs. */
export async function showAdvanced(page: Page): Promise<void> {
  await page.getByRole("dialog").getByText("Advanced", { exact: true }).click();
}

/** Checks in the open sharing dialog what a person can read, and returns the result. */
export async function checkPerson(page: Page, text: string): Promise<Locator> {
  await page.getByText("Check what a person can read").click();
  await page.getByRole("combobox", { name: "Person" }).fill(text);
  await page.getByRole("option", { name: text }).first().click();
  return page.getByRole("status", { name: "Result of the check" });
}
