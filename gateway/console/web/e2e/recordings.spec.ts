import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import type { Page } from "@playwright/test";
import { checkAppearance, expect, isolatedTest, Server, test } from "./harness";
import { button, rows } from "./harness/controls";
import { buildTone } from "./harness/media";
import { cite, Model } from "./harness/model";

const fact = "The sluice gate is greased every Tuesday.";
const segments = [
  { start: 2, end: 9, text: "Welcome to the weekly meeting of the mill." },
  { start: 14, end: 25, text: "Twelve sacks of oats arrived from the upper farm." },
  { start: 41, end: 48, text: fact },
];

/** A transcription service that hears the same in every recording. */
const transcriber = createServer(async (request, response) => {
  await buffer(request);
  response.writeHead(200, { "Content-Type": "application/json" }).end(JSON.stringify({ text: "", segments }));
});
const model = new Model();
const hasFfmpeg = spawnSync("ffmpeg", ["-version"]).status === 0;
let server: Server;

test.beforeAll(async () => {
  model.answer = (prompt) => [cite(prompt, fact)];
  await once(transcriber.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(transcriber.address() as AddressInfo).port}/v1`;
  server = await new Server({ answers: await model.start(), transcription: { url, model: "test" } }).start();
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
  transcriber.close().closeAllConnections();
});

/** Waits until the player has played something, and checks where that began. */
async function expectPlayedFrom(page: Page, seconds: number): Promise<void> {
  const starts = (): Promise<number[]> =>
    page.getByLabel("Recording", { exact: true }).evaluate(({ played }: HTMLMediaElement) => {
      return Array.from({ length: played.length }, (_, i) => Math.round(played.start(i)));
    });
  await expect.poll(starts).toEqual([seconds]);
}

/** Uploads a file in the console, and opens it at 0:41. */
async function uploadAndOpen(page: Page, name: string, content: Buffer): Promise<void> {
  // Playwright passes a large buffer to the browser much more slowly than a file.
  const file = join(server.data, name);
  writeFileSync(file, content);
  await page.locator("input[type=file][multiple]").setInputFiles(file);
  await expect(rows(page, "Documents").filter({ hasText: name })).toContainText("ready");
  await page.getByRole("link", { name }).click();
  await expect(page.getByRole("region", { name: "Chunks" })).toContainText("0:02–0:48");
  await page.goto(`${page.url()}?t=41`);
}

test("K8: a viewer plays a citation of a recording from its time", async ({ page, open }) => {
  test.skip(!hasFfmpeg, "ffmpeg is not installed");
  await server.caller("audio").kb("mill", { "meeting.wav": buildTone(60) });
  await open("/home", { tenant: server.caller("audio", "viewer") });

  await page.getByLabel("Question", { exact: true }).fill("When is the sluice gate greased?");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("group", { name: "Citations" })).toContainText(/meeting.wav.*0:41–0:48/);

  await button(page, "Citation 1: meeting.wav").click();
  await button(page, "Play from 0:41").click();
  await expectPlayedFrom(page, 41);
  await checkAppearance(page, "recording-citation");
});

// The service worker would outlive the test in a shared context.
isolatedTest("K8: a large recording plays without being downloaded whole @long", async ({ page, open }) => {
  test.skip(!hasFfmpeg, "ffmpeg is not installed");
  // Playwright slows down large uploads in the browser, so the CLI adds this one.
  const recording = buildTone(120, 192_000);
  const file = join(server.data, "large.wav");
  writeFileSync(file, recording);
  await server.cli("kb", "create", "mill");
  await server.cli("doc", "add", "mill", file, "--id", "large", "--wait");
  await open("/kbs/mill/documents/large?t=41", { tenant: server.caller("dev") });

  const partBytes = 4 << 20;
  let calls = 0;
  page.on("request", (request) => request.url().endsWith("/DownloadDocument") && calls++);
  await button(page, "Play from 0:41").click();
  await expectPlayedFrom(page, 41);
  await expect(page.locator("audio")).toHaveAttribute("src", /\/console\/media\//);
  expect(calls * partBytes).toBeLessThan(recording.length);
});

isolatedTest("K8: without service workers, a large recording is downloaded first @long", async ({ page, open }) => {
  test.skip(!hasFfmpeg, "ffmpeg is not installed");
  await page.addInitScript(() => Reflect.deleteProperty(Navigator.prototype, "serviceWorker"));
  const admin = server.caller("plain");
  await admin.kb("mill");
  await open("/kbs/mill/documents", { tenant: admin });
  await uploadAndOpen(page, "meeting.wav", buildTone(60, 48_000));

  await expect(page.getByText("Downloads 5.8 MB first.")).toBeVisible();
  await button(page, "Play from 0:41").click();
  await expectPlayedFrom(page, 41);
});

test("K8: a video plays from a time @long", async ({ page, open }) => {
  test.skip(!hasFfmpeg, "ffmpeg is not installed");
  const file = join(server.data, "tour.webm");
  const inputs = ["testsrc=size=320x180:rate=2", "sine"].flatMap((source) => ["-f", "lavfi", "-i", source]);
  execFileSync("ffmpeg", ["-loglevel", "error", ...inputs, "-t", "60", "-deadline", "realtime", file]);
  const admin = server.caller("video");
  await admin.kb("mill");
  await open("/kbs/mill/documents", { tenant: admin });
  await uploadAndOpen(page, "tour.webm", readFileSync(file));

  await button(page, "Play from 0:41").click();
  await expectPlayedFrom(page, 41);
  await expect(page.locator("video")).toHaveJSProperty("videoWidth", 320);
  await checkAppearance(page, "recording-video");
});

test("K8: hits of subtitles show their time in the console and the widget @long", async ({ page, open }) => {
  const admin = server.caller("subtitles");
  await admin.kb("mill", { "talk.vtt": `WEBVTT\n\n01:04:07.000 --> 01:04:12.000\n${fact}\n` });
  await open("/home", { tenant: admin });
  await page.getByLabel("Question", { exact: true }).fill("sluice gate");
  await button(page, "Search").click();
  const result = page.getByRole("article", { name: "Result 1" });
  await expect(result).toContainText("1:04:07–1:04:12");
  await result.getByRole("button", { name: "talk.vtt" }).click();
  await expect(page.getByRole("complementary", { name: "Cited passage" })).toContainText(fact);
  await expect(page.getByRole("button", { name: "Play from" })).toHaveCount(0);

  const { apiKey } = await admin.call("AccessService/CreatePublicKey", { knowledgeBase: "mill" });
  await page.goto(`${server.url}/share/${apiKey.publicKey.key}`);
  await page.getByRole("combobox").fill("sluice gate");
  await expect(page.getByRole("option").last()).toContainText("1:04:07–1:04:12");
});
