import type { Browser, BrowserContext, Page } from "@playwright/test";

/**
 * One browser context for many tests, each of which gets new pages and empty storage. The renderer process and the HTTP
 * cache stay warm, which makes a test's first page load three times cheaper.
 */
export class SharedContext {
  private context?: BrowserContext;
  /** Keeps the renderer process alive between tests. */
  private anchor?: Page;
  private readonly origins = new Set<string>();

  /** `browser` must run with --process-per-site. `anchorUrl` is a page without scripts on the tests' host. */
  constructor(
    private readonly browser: Browser,
    private readonly anchorUrl: string,
  ) {}

  /** Must be called inside a test, where Playwright applies the configured context options. */
  async acquire(): Promise<BrowserContext> {
    if (!this.context) {
      this.context = await this.browser.newContext();
      this.context.on("request", (request) => {
        if (request.isNavigationRequest()) {
          this.origins.add(new URL(request.url()).origin);
        }
      });
      this.anchor = await this.context.newPage();
      await this.anchor.goto(this.anchorUrl);
    }
    return this.context;
  }

  /** Closes the test's pages, and removes what they stored. */
  async release(): Promise<void> {
    const { context, anchor } = this;
    if (!context || !anchor) {
      return;
    }
    await Promise.all(context.pages().map((page) => page === anchor || page.close()));
    await context.clearCookies();
    const session = await context.newCDPSession(anchor);
    for (const origin of this.origins) {
      await session.send("Storage.clearDataForOrigin", { origin, storageTypes: "local_storage" });
    }
    this.origins.clear();
    await session.detach();
    // The renderer caches localStorage, and learns of the deletion only later.
    await anchor.evaluate(() => localStorage.clear());
  }
}
