import { execFileSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

// Prefer the headless shell: full Chromium's windows would cost time in each test.
const find = "command -v chromium-headless-shell || command -v chromium";

export default defineConfig({
  testDir: "e2e",
  outputDir: "../../../build/console/results",
  reporter: "list",
  workers: 1,
  forbidOnly: true,
  // Other tests run concurrently, and may leave little CPU time.
  timeout: 300_000,
  expect: { timeout: 45_000 },
  use: {
    actionTimeout: 45_000,
    viewport: { width: 1440, height: 900 },
    locale: "en-GB",
    permissions: ["clipboard-read", "clipboard-write"],
    contextOptions: { reducedMotion: "reduce" },
    screenshot: "only-on-failure",
    launchOptions: {
      executablePath: process.env.CHROMIUM ?? execFileSync("sh", ["-c", find], { encoding: "utf8" }).trim(),
      // Disable DNS: the console must work offline, and the browser must not contact other hosts.
      args: [
        "--disable-gpu",
        "--disable-quic",
        "--no-proxy-server",
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
        // Pages do not live long enough for optimising compilers to pay off.
        "--js-flags=--no-maglev --no-turbofan --min-semi-space-size=32",
      ],
    },
  },
});
