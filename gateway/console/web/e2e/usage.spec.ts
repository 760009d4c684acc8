import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { checkAppearance, expect, test } from "./harness";
import { button, rows } from "./harness/controls";

async function downloadLines(page: Page): Promise<string[]> {
  const [saved] = await Promise.all([page.waitForEvent("download"), button(page, "Download CSV").click()]);
  return readFileSync(await saved.path(), "utf8")
    .trim()
    .split("\n");
}

test("admins and operators read usage for a period, and download it (O5)", async ({ page, open, admin }) => {
  await admin.kb("handbook", { "hours.md": "The office opens at nine." });
  await open("/access/usage");
  await expect(rows(page, "Usage by day").first()).toContainText(/^Total.*25 B/);
  await checkAppearance(page, "access-usage-by-day");

  await page.getByLabel("First day").fill("2024-02-01");
  await page.getByLabel("Last day").fill("2024-02-29");
  const days = await downloadLines(page);
  expect(days).toHaveLength(30);
  expect(days[29]).toContain(`tenants/${admin.tenant},2024-02-29,`);
  await expect(rows(page, "Usage by day")).toHaveCount(1);

  await page.getByLabel("First day").fill("2024-03-01");
  await button(page, "Show").click();
  await expect(page.getByText("after its last day")).toBeVisible();

  await open("/cluster/usage");
  await expect(rows(page, "Usage by tenant").first()).toBeVisible();
  await checkAppearance(page, "cluster-usage");
  expect((await downloadLines(page)).filter((line) => line.startsWith(`tenants/${admin.tenant},`))).toHaveLength(1);

  await open(`/cluster/usage?tenant=${admin.tenant}`);
  await expect(rows(page, "Usage by day").first()).toContainText(/^Total.*25 B/);
});
