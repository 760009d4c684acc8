import { readFile } from "node:fs/promises";
import { checkAppearance, expect, markup, Server, test } from "./harness";
import { button, confirm } from "./harness/controls";
import { cite, Model } from "./harness/model";

const carry = "Five days can be carried over.";
const sick = "Sickness during leave gives the days back.";
const verified = "You can keep five days until March.";
const filler = "Ask your manager if you are unsure about any of this. ".repeat(20);
const policy = `---\ndate: 2026-03-01\n---\n# Leave policy\n\n## Carrying over\n\n${carry} ${filler}
\n## _Sickness_ {#sick}\n\n${sick} ${filler}`;

const model = new Model();
let server: Server;

test.beforeAll(async () => {
  server = await new Server({ answers: { ...(await model.start()), rewrite: "rules" } }).start();
  model.answer = (prompt) =>
    [verified, carry, sick].filter((fact) => prompt.includes(fact)).map((fact) => `${cite(prompt, fact)} `);
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
});

test("L10: an editor writes a verified answer, sees it cited, and reviews it after its source is gone @long", async ({
  page,
  open,
}) => {
  const editor = server.caller("acme", "editor");
  await editor.kb("handbook", { "leave.md": policy });
  await open("/kbs/handbook/quality/verified", { tenant: editor });

  await button(page, "New verified answer").click();
  const form = page.getByRole("dialog");
  await form.getByRole("textbox", { name: "Question" }).fill(`Can I keep leave ${markup}?`);
  await form.getByRole("textbox", { name: "Answer" }).fill(verified);
  await form.getByLabel("leave.md").check();
  await checkAppearance(page, "verified-form");
  await confirm(page, "Verify and save");
  await expect(page.getByRole("listitem")).toContainText("based on leave.md");

  await editor.processed("handbook");
  await page.getByRole("link", { name: "Chat" }).click();
  await page.getByLabel("Question", { exact: true }).fill("Can I keep leave?");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("group", { name: "Citations" })).toContainText("verified answer");
  await checkAppearance(page, "verified-cited");

  await button(page, "Not helpful").click();
  await form.getByLabel("The answer is wrong or out of date").check();
  await form.getByLabel("Share this answer").check();
  await confirm(page, "Send feedback");
  await open("/kbs/handbook/quality/inbox", { tenant: editor });
  await page.getByRole("link", { name: "Can I keep leave?" }).click();
  await expect(page.getByText("The LLM prefers a verified answer")).toBeVisible();
  await expect(page.getByText("verified answer", { exact: true })).toHaveCount(1);

  await editor.call("DocumentService/DeleteDocument", { name: "knowledgeBases/handbook/documents/leave.md" });
  await open("/kbs/handbook/quality/verified", { tenant: editor });
  await expect(page.getByRole("listitem")).toContainText("hidden until it is reviewed");
  await checkAppearance(page, "verified-list");

  await page.getByRole("button", { name: /^Review: / }).click();
  await expect(form.getByRole("textbox", { name: "Answer" })).toHaveValue(verified);
  await confirm(page, "Verify and save");
  await expect(page.getByRole("listitem")).not.toContainText("needs review");
});

test("L10: a colleague sees sources by document, and downloads the original @long", async ({ page, open }) => {
  await server.caller("globex").kb("handbook", { "leave.md": policy });
  await open("/", { tenant: server.caller("globex", "viewer") });
  await page.getByLabel("Question", { exact: true }).fill("What happens to days of leave?");
  await page.keyboard.press("Enter");

  const sources = page.getByRole("group", { name: "Citations" });
  await expect(sources.getByRole("button")).toHaveText([/^1Five days can be carried over. Ask/, "2Sickness"]);
  await expect(sources.getByText("Leave policy")).toHaveCount(1);
  await expect(sources).toContainText("leave.md · Mar 1, 2026");

  await expect(button(page, "Regenerate")).toBeVisible();
  await page.reload();
  await expect(sources).toContainText(/Leave policy.*leave.md · Mar 1, 2026/);

  await sources.getByRole("button").first().click();
  const download = page.waitForEvent("download");
  await button(page, "Download").click();
  expect(await readFile(await (await download).path(), "utf8")).toBe(policy);
  await checkAppearance(page, "home-sources");
});
