import { join } from "node:path";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import { findViolations } from "./axe";
import { type Caller, root, Server } from "./server";

export { binary, Caller, env, root, Server } from "./server";
export { expect };

/** Text that shows whether a page takes text for HTML. */
export const markup = `<img src=x onerror="alert(1)"><b>it's</b>`;

interface Fixtures {
  /** An admin of a tenant that this test has for itself. */
  admin: Caller;
  /** Opens an address below /console, as the admin and the operator unless others are named. */
  open(path: string, as?: { tenant?: Caller; operator?: Caller }): Promise<void>;
  faults: string[];
}

let tenants = 0;

export const test = base.extend<Fixtures, { server: Server }>({
  server: [
    async ({ browserName: _ }, use) => {
      const server = await new Server().start();
      await use(server);
      await server.remove();
    },
    { scope: "worker" },
  ],
  admin: async ({ server }, use) => use(server.caller(`team-${++tenants}`)),
  open: async ({ page, server, admin }, use) =>
    use(async (path, as = { tenant: admin, operator: server.operator() }) => {
      const { url } = (as.tenant ?? as.operator)?.server ?? server;
      await page.goto(`${url}/health`);
      const session = JSON.stringify({ tenant: as.tenant?.token, operator: as.operator?.token });
      await page.evaluate((text) => localStorage.setItem("granary.session", text), session);
      await page.goto(`${url}/console${path}`);
    }),
  // In no test may a script fail, break the policy, or ask another machine.
  faults: [
    async ({ context }, use) => {
      const faults: string[] = [];
      context.on("weberror", (error) => faults.push(String(error.error().stack)));
      context.on("console", (line) => /Content Security Policy/.test(line.text()) && faults.push(line.text()));
      context.on("request", (r) => /^https?:\/\/(?!127\.0\.0\.1:|localhost:)/.test(r.url()) && faults.push(r.url()));
      await use(faults);
      expect(faults).toEqual([]);
    },
    { auto: true },
  ],
});

const looks = [
  [390, "light"],
  [390, "dark"],
  [1440, "dark"],
  [1440, "light"],
] as const;

/** At both widths in light and dark: nothing sticks out, and axe finds nothing. Screenshots go to build/console/shots. */
export async function looksRight(page: Page, name: string): Promise<void> {
  await expect(page.getByRole("status", { name: "Loading" })).toHaveCount(0);
  await expect(page.locator("img[src=x]")).toHaveCount(0);
  for (const [width, colorScheme] of looks) {
    const look = `${name}-${width}-${colorScheme}`;
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    if (page.url().includes("/console/")) {
      await expect(page.locator("html")).toHaveAttribute("data-mantine-color-scheme", colorScheme);
    }
    if (process.env.CONSOLE_TEST_SHOTS !== "0") {
      const path = join(root, `build/console/shots/${look}.png`);
      await page.screenshot({ path, fullPage: true, animations: "disabled", caret: "initial" });
    }
    expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), look).toBeLessThanOrEqual(width);
    expect.soft(await page.evaluate(clippedTexts), look).toEqual([]);
    // All rules once for each width; the dark differs in its colours only.
    const rules = colorScheme === "dark" ? ["color-contrast", "link-in-text-block"] : undefined;
    expect.soft(await findViolations(page, rules), look).toEqual([]);
  }
}

/** The labels of buttons and badges that are cut off. Runs in the page. */
function clippedTexts(): string[] {
  return [...document.querySelectorAll(".mantine-Button-label, .mantine-Badge-label")]
    .filter((label) => label.scrollWidth > label.clientWidth + 1)
    .map((label) => label.textContent);
}

/** Reaches an element by the Tab key alone, and presses a key there. */
export async function tabTo(target: Locator, key?: string): Promise<void> {
  const { keyboard } = target.page();
  const focused = () => target.evaluateAll((elements) => elements.some((each) => each === document.activeElement));
  await target.waitFor({ state: "attached" });
  for (let left = 150; left > 0 && !(await focused()); left--) {
    await keyboard.press("Tab");
  }
  await expect(target).toBeFocused();
  if (key) {
    await keyboard.press(key);
  }
}

/** Kills the server, does something that needs it, and starts it again when the page has said that it is away. */
export async function whileAway(page: Page, server: Server, act?: () => Promise<unknown>): Promise<void> {
  const banner = page.getByText("The server is unavailable");
  await server.kill();
  try {
    await act?.();
    await expect(banner).toBeVisible();
  } finally {
    await server.start();
  }
  await expect(banner).toBeHidden();
}
