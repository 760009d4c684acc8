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
