import { join } from "node:path";
import { test as base, type ConsoleMessage, expect, type Page, type Request, type WebError } from "@playwright/test";
import { findViolations } from "./axe";
import { SharedContext } from "./browser";
import { type Caller, root, Server } from "./server";

export { tabTo } from "./keyboard";
export { binary, Caller, env, root, Server } from "./server";
export { expect };

/** A string that reveals whether a page renders user text as HTML. */
export const markup = `<img src=x onerror="alert(1)"><b>it's</b>`;

interface Fixtures {
  /** An admin of a tenant that only this test uses. */
  admin: Caller;
  /** Opens a path below /console, signed in as the admin and the operator unless `as` names others. */
  open(path: string, as?: { tenant?: Caller; operator?: Caller }): Promise<void>;
  faults: string[];
}

let tenants = 0;

/**
 * A test with a browser context of its own, in which each tab has its own process. Use it where the HTTP cache must be
 * cold, the clock is changed, or tabs compete.
 */
export const isolatedTest = base.extend<Fixtures, { server: Server; shared: SharedContext }>({
  shared: [
    async ({ playwright, launchOptions, server }, use) => {
      const args = [...(launchOptions.args ?? []), "--process-per-site", "--disable-site-isolation-trials"];
      const browser = await playwright.chromium.launch({ ...launchOptions, args });
      await use(new SharedContext(browser, `${server.url}/health`));
      await browser.close();
    },
    { scope: "worker" },
  ],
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
      const session = JSON.stringify({ tenant: as.tenant?.token, operator: as.operator?.token });
      const signIn = await page.addInitScript((text) => localStorage.setItem("granary.session", text), session);
      await page.goto(`${url}/console${path}`);
      await signIn.dispose();
    }),
  // Every test fails on a script error, a CSP violation, or a request to another host.
  faults: [
    async ({ context }, use) => {
      const faults: string[] = [];
      const onError = (error: WebError) => faults.push(String(error.error().stack));
      const onLine = (line: ConsoleMessage) => /Content Security Policy/.test(line.text()) && faults.push(line.text());
      const onRequest = (r: Request) =>
        /^https?:\/\/(?!127\.0\.0\.1:|localhost:)/.test(r.url()) && faults.push(r.url());
      context.on("weberror", onError).on("console", onLine).on("request", onRequest);
      await use(faults);
      context.off("weberror", onError).off("console", onLine).off("request", onRequest);
      expect(faults).toEqual([]);
    },
    { auto: true },
  ],
});

export const test = isolatedTest.extend({
  context: async ({ shared }, use) => {
    await use(await shared.acquire());
    await shared.release();
  },
});

/** `make test-integration` checks each width and each colour scheme once, and takes no screenshots. */
const quick = process.env.CONSOLE_TEST_QUICK === "1";

/** Without it, a quick run leaves out the accessibility rules in the dark scheme. */
const long = process.env.GRANARY_TEST_LONG === "1";

const looks = [
  [390, "dark"],
  ...(quick
    ? []
    : ([
        [390, "light"],
        [1440, "dark"],
      ] as const)),
  [1440, "light"],
] as const;

/**
 * Checks for overflow and axe violations at each width and colour scheme. Saves screenshots in
 * build/console/shots.
 */
export async function checkAppearance(page: Page, name: string): Promise<void> {
  await expect(page.getByRole("status", { name: "Loading" })).toHaveCount(0);
  await expect(page.locator("img[src=x]")).toHaveCount(0);
  for (const [width, colorScheme] of looks) {
    const look = `${name}-${width}-${colorScheme}`;
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    if (page.url().includes("/console/")) {
      await expect(page.locator("html")).toHaveAttribute("data-mantine-color-scheme", colorScheme);
    }
    if (!quick) {
      const path = join(root, `build/console/shots/${look}.png`);
      await page.screenshot({ path, fullPage: true, animations: "disabled", caret: "initial" });
    }
    expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), look).toBeLessThanOrEqual(width);
    expect.soft(await page.evaluate(clippedTexts), look).toEqual([]);
    if (!quick || long || colorScheme === "light") {
      expect.soft(await findViolations(page), look).toEqual([]);
    }
  }
}

/** The labels of buttons and badges that are cut off. Runs in the page. */
function clippedTexts(): string[] {
  return [...document.querySelectorAll(".mantine-Button-label, .mantine-Badge-label")]
    .filter((label) => label.scrollWidth > label.clientWidth + 1)
    .map((label) => label.textContent);
}

/** Kills the server, runs `act`, waits for the outage banner, and restarts the server. */
export async function duringOutage(page: Page, server: Server, act?: () => Promise<unknown>): Promise<void> {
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
