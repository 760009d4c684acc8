import { expect, type Locator } from "@playwright/test";

const tab = { key: "Tab", code: "Tab", windowsVirtualKeyCode: 9 };
const batchSize = 12;

/** Reaches an element by the Tab key alone, and presses a key there. */
export async function tabTo(target: Locator, key?: string): Promise<void> {
  const page = target.page();
  await target.waitFor({ state: "attached" });
  // Finding the target costs far more than a key press, so the presses are sent in batches.
  const session = await page.context().newCDPSession(page);
  const events = Array.from({ length: batchSize }, () => ["rawKeyDown", "keyUp"] as const).flat();
  const advance = async (): Promise<boolean> => {
    const reached = await target.evaluateAll(stopTabbingAt);
    if (!reached) {
      await Promise.all(events.map((type) => session.send("Input.dispatchKeyEvent", { type, ...tab })));
    }
    return reached;
  };
  await expect.poll(advance, { message: `Tab reaches ${target}`, intervals: [0, 0, 0, 0, 50] }).toBe(true);
  await session.detach();
  await expect(target).toBeFocused();
  if (key) {
    await page.keyboard.press(key);
  }
}

/**
 * Reports whether one of the targets has the focus. If none has, it makes the page ignore keys from the moment that
 * one gets it, until the next call. Runs in the page.
 */
function stopTabbingAt(targets: Element[]): boolean {
  const state = window as { tabbing?: AbortController };
  const isFocused = () => targets.some((each) => each === document.activeElement);
  state.tabbing?.abort();
  if (isFocused()) {
    return true;
  }
  state.tabbing = new AbortController();
  const ignore = (event: Event) => {
    if (isFocused()) {
      event.preventDefault();
      event.stopImmediatePropagation();
    }
  };
  window.addEventListener("keydown", ignore, { capture: true, signal: state.tabbing.signal });
  return false;
}
