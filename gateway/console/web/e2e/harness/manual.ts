import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { root } from "./server";

/** Set by `make screenshots`, which runs the tests that have `@manual` in their title. */
const enabled = process.env.CONSOLE_TEST_MANUAL === "1";

/** Saves what the page shows as docs/images/NAME.png. It does nothing in an ordinary test run. */
export async function saveForManual(page: Page, name: string, size = { width: 1200, height: 720 }): Promise<void> {
  if (!enabled) {
    return;
  }

  const previous = page.viewportSize() ?? size;
  await page.setViewportSize(size);
  await page.emulateMedia({ colorScheme: "light" });
  await expect(page.getByRole("status", { name: "Loading" })).toHaveCount(0);
  await page.screenshot({ path: join(root, `docs/images/${name}.png`), animations: "disabled" });
  await page.setViewportSize(previous);
}
