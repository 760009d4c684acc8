import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { type Locator, type Page, test } from "@playwright/test";

/** Writes a file into the test's directory, and returns its full path. */
export function write(path: string, text: string): string {
  const file = test.info().outputPath(path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
  return file;
}

/** Drops files from the disk on an element, as a file manager does. */
export async function dropOn(target: Locator, ...files: string[]): Promise<void> {
  await target.hover();
  const { x, y } = await target.evaluate((element) => element.getBoundingClientRect().toJSON());

  const browser = await target.page().context().newCDPSession(target.page());
  const data = { items: [], files, dragOperationsMask: 1 };
  for (const type of ["dragEnter", "dragOver", "drop"] as const) {
    await browser.send("Input.dispatchDragEvent", { type, x: x + 10, y: y + 10, data });
  }
}

export function drop(page: Page, ...files: string[]): Promise<void> {
  return dropOn(page.locator(".drop-zone"), ...files);
}
