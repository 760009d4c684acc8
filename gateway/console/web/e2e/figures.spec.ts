import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Locator, Page } from "@playwright/test";
import { type Caller, checkAppearance, expect, Server, test } from "./harness";
import { button, rows } from "./harness/controls";
import { saveForManual } from "./harness/manual";
import { buildChart } from "./harness/media";
import { cite, Model } from "./harness/model";

const caption = "Figure 1: Rye harvest by year";
const fact = "The rye harvest was largest in the third year.";
const description = "A bar chart with four blue columns, of which the third is the tallest.";
const chart = buildChart(1200, 700, [0.4, 0.6, 0.9, 0.7]);
const report = `<title>Harvest report</title><h1>Harvest report</h1><p>${fact}</p>
<figure><img src="data:image/png;base64,${chart.toString("base64")}"><figcaption>${caption}</figcaption></figure>`;

const model = new Model();
let server: Server;

test.beforeAll(async () => {
  model.answer = (prompt) => (/ passage \d/.test(prompt) ? [cite(prompt, fact)] : [description]);
  server = await new Server({ answers: await model.start() }).start();
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

async function newFarm(tenant: string): Promise<Caller> {
  const admin = server.caller(tenant);
  await admin.kb("farm", { "report.html": report });
  return admin;
}

/** Waits for the chart, which is recognized by the colour of its tallest bar, and returns its width in pixels. */
async function expectChart(within: Locator): Promise<number> {
  const picture = within.getByRole("img", { name: caption });
  await expect(picture).toBeVisible();
  const { width, pixel } = await picture.evaluate((canvas: HTMLCanvasElement) => {
    const { width, height } = canvas;
    return { width, pixel: [...(canvas.getContext("2d")?.getImageData(0.625 * width, height / 2, 1, 1).data ?? [])] };
  });
  const [red = 255, , blue = 0] = pixel;
  expect(blue - red).toBeGreaterThan(150);
  return width;
}

async function submit(page: Page, action: "Ask" | "Search", text: string): Promise<void> {
  await page.getByLabel("Question", { exact: true }).fill(text);
  await button(page, action).click();
}

test("K8: a viewer sees a figure in a hit and in a citation, and enlarges it @manual", async ({ page, open }) => {
  await newFarm("figures");
  await open("/home", { tenant: server.caller("figures", "viewer") });

  await submit(page, "Ask", "When was the rye harvest largest?");
  const citations = page.getByRole("group", { name: "Citations" });
  await expectChart(citations);
  await button(page, "Citation 1: report.html").click();
  await expectChart(page.getByRole("complementary", { name: "Cited passage" }));
  await checkAppearance(page, "figure-citation");
  await saveForManual(page, "figure");

  await submit(page, "Search", "rye harvest by year");
  const hit = page.getByRole("article", { name: "Result 1" });
  expect(await expectChart(hit)).toBeLessThan(1200);

  const enlarge = button(hit, `Enlarge: ${caption}`);
  await enlarge.click();
  await expect.poll(() => expectChart(page.getByRole("dialog"))).toBe(1200);
  await page.keyboard.press("Escape");
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await expect(enlarge).toBeFocused();
});

test("K8: a figure that fails to load says so, and loads on a retry @long", async ({ page, open }) => {
  const admin = await newFarm("failing");
  const failure = { status: 400, json: { code: "failed_precondition", message: "unreadable" } };
  await page.route("**/GetImage", (route) => route.fulfill(failure), { times: 1 });
  await open("/kbs/farm/documents/report.html", { tenant: admin });

  const chunks = page.getByRole("region", { name: "Chunks" });
  await expect(chunks).toContainText("This figure cannot be shown.");
  await checkAppearance(page, "figure-failed");

  await button(chunks, "Try again").click();
  await expectChart(chunks);
  await checkAppearance(page, "figure-chunks");

  await button(chunks, `Enlarge: ${caption}`).click();
  await expect.poll(() => expectChart(page.getByRole("dialog"))).toBe(1200);
  await checkAppearance(page, "figure-enlarged");

  await button(page, "Zoom in").click();
  expect((await page.getByRole("dialog").getByRole("img").boundingBox())?.width).toBeGreaterThan(2000);
});

test("K8: descriptions are turned on in the settings, and marked as generated @long", async ({ page, open }) => {
  const admin = server.caller("described");
  await admin.kb("farm");
  await open("/kbs/farm/settings", { tenant: admin });
  await page.getByLabel("Describe figures").selectOption("On");
  await button(page.locator("form", { hasText: "Describe figures" }), "Save").click();
  await expect(page.getByText("Saved")).toBeVisible();
  await checkAppearance(page, "figure-settings");

  await admin.call("DraftService/CreateDraft", { parent: "farm", draftId: "may" });
  await open("/kbs/farm/documents?draft=may", { tenant: admin });
  const file = { name: "report.html", mimeType: "text/html", buffer: Buffer.from(report) };
  await page.locator("input[type=file][multiple]").setInputFiles(file);
  await expect(page.getByText(/up to 1 figure description \(about [\d,]+ LLM tokens\)/)).toBeVisible();

  const spec = { knowledgeBase: "farm", documentId: "report.html", displayName: "report.html" };
  await admin.call("DocumentService/CreateDocument", { spec, text: report });
  await admin.processed("farm");
  await open("/home", { tenant: admin });
  await submit(page, "Search", "generated chart with blue columns");

  const hit = page.getByRole("article", { name: "Result 1" });
  await expectChart(hit);
  await expect(hit.locator(".generated")).toHaveText(`AI-generated description ${description}`);
  await checkAppearance(page, "figure-described");
});

test("K8: the widget shows a figure in a result, a citation and the viewer @long", async ({ page }) => {
  const admin = await newFarm("widget");
  const { apiKey } = await admin.call("AccessService/CreatePublicKey", {
    knowledgeBase: "farm",
    limits: { answersPerDay: 10 },
  });
  await page.goto(`${server.url}/share/${apiKey.publicKey.key}`);
  await page.getByRole("combobox").fill("rye harvest");
  await expect(page.getByRole("option").locator("canvas")).toBeVisible();
  await checkAppearance(page, "widget-figure-result");

  await page.getByRole("option", { name: "Ask AI" }).click();
  await expectChart(page.getByRole("log"));
  await checkAppearance(page, "widget-figure-citation");

  await page.getByRole("button", { name: "Citation 1" }).click();
  const viewer = page.getByRole("dialog", { name: "Citation" });
  await expectChart(viewer);
  await button(viewer, `Enlarge: ${caption}`).click();
  await expect.poll(() => expectChart(page.getByRole("dialog", { name: caption }))).toBe(1200);
  await checkAppearance(page, "widget-figure-enlarged");
  await page.keyboard.press("Escape");
  await expect(viewer).toBeVisible();
});

test("K8: the pictures of a folder are added on request @long", async ({ page, open, admin }) => {
  const folder = mkdtempSync(join(tmpdir(), "granary-pictures-"));
  mkdirSync(join(folder, ".cache"));
  writeFileSync(join(folder, ".cache/small.png"), chart);
  writeFileSync(join(folder, "chart.png"), chart);
  writeFileSync(join(folder, "notes.txt"), fact);
  try {
    await admin.kb("farm");
    await open("/kbs/farm/documents");
    await page.locator("input[webkitdirectory]").setInputFiles(folder);
    await expect(rows(page, "Documents").filter({ hasText: "notes.txt" })).toContainText("ready");
    await checkAppearance(page, "documents-skipped-media");

    await button(page, "Add 1 media file").click();
    await expect(rows(page, "Documents").filter({ hasText: "chart.png" })).toContainText("ready");
  } finally {
    rmSync(folder, { recursive: true });
  }
});
