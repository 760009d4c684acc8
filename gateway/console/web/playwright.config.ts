import { execFileSync } from "node:child_process";
import { defineConfig } from "@playwright/test";

// The shell is Chromium without its windows, which would cost time in each test.
const find = "command -v chromium-headless-shell || command -v chromium";

export default defineConfig({
  testDir: "e2e",
  outputDir: "../../../build/console/results",
  reporter: "list",
  workers: 1,
  forbidOnly: true,
  // Other tests run beside these, and may leave little of the processors.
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
      // No name is looked up: the console works offline, and the browser calls nobody.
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
