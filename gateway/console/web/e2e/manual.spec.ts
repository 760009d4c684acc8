import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, root, Server, test } from "./harness";
import { button } from "./harness/controls";
import { saveForManual } from "./harness/manual";
import { cite, Model } from "./harness/model";
import { withStubService } from "./harness/stubService";

test("the console guide's picture shows a search of the runbooks @manual @long", async ({ page, server, open }) => {
  await server.cli("kb", "create", "runbooks", "--display-name", "Runbooks");
  await server.cli("doc", "add", "runbooks", join(root, "docs/runbooks"), "--wait");

  await open("/kbs/runbooks/search", { tenant: server.caller("dev") });
  await page.getByLabel("Query").fill("the server uses too much memory, what can I do?");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("article", { name: "Hit 1", exact: true })).toContainText("memory-high.md");
  await saveForManual(page, "console");
});

test("the README's picture shows a real model's answer from the handbook @manual @long", async ({ page, open }) => {
  // A scripted answer would make the caption untrue, so only a real model may replace the picture.
  const model = process.env.CONSOLE_TEST_OLLAMA_MODEL;
  test.skip(!model, "CONSOLE_TEST_OLLAMA_MODEL names no model of a running Ollama");

  // On a CPU, the model may take minutes.
  const timeout = 20 * 60_000;
  test.setTimeout(timeout);

  const answers = { provider: "ollama", url: process.env.CONSOLE_TEST_OLLAMA_URL, model, rewrite: "rules" };
  const server = new Server({ answers });
  try {
    await server.start();
    await server.cli("kb", "create", "company", "--display-name", "Company handbook");
    await server.cli("doc", "add", "company", join(root, "examples/handbook"), "--wait");

    const size = { width: 1440, height: 640 };
    await page.setViewportSize(size);
    await open("/home", { tenant: server.caller("dev") });
    await page.getByLabel("Question", { exact: true }).fill("How many unused vacation days can I carry over?");
    await button(page, "Ask").click();
    await expect(button(page, "Regenerate")).toBeVisible({ timeout });

    const citations = page.getByRole("log").getByRole("button", { name: /^Citation \d+:/ });
    await citations.first().click();
    await expect(page.getByText("You must take them by 31 March").last()).toBeInViewport();
    await page.mouse.move(0, 0);
    await saveForManual(page, "answer", size);
  } finally {
    await server.remove();
  }
});

/** Returns the sample site that the website tutorial writes, by path. */
function readTutorialSite(): Map<string, string> {
  const tutorial = readFileSync(join(root, "docs/tutorials/website.md"), "utf8");
  const files = tutorial.matchAll(/^cat > site(\/\S+) <<'END'\n(.*?)^END$/gms);
  return new Map([...files].map(([, path = "", html = ""]) => [path.replace("index.html", ""), html]));
}

test("M5: the website tutorial's widget searches and answers @manual @long", async ({ page }) => {
  const site = readTutorialSite();
  const size = { width: 760, height: 480 };
  const question = "How long does delivery take?";
  const fact = "Bicycles arrive within five working days.";
  const model = new Model();
  model.answer = (prompt) => [cite(prompt, fact)];

  await withStubService(
    (request, response) => {
      if (request.method === "POST") {
        return model.serve(request, response);
      }
      const html = site.get(request.url ?? "");
      response.writeHead(html ? 200 : 404, { "Content-Type": "text/html" }).end(html);
    },
    async (server, url) => {
      await server.cli("kb", "create", "help");
      await server.cli("sync", "help", `${url}/`, "--wait");
      await server.cli("kb", "update", "help", "--starter-questions", question);
      const { stderr } = await server.cli("key", "public", "help", "--origin", url, "--answers-per-day", "200");
      site.set("/", `${site.get("/")}${/<script.*widget>/s.exec(stderr)?.[0]}`);

      await page.goto(url);
      await page.getByRole("combobox").fill("refund");
      await expect(page.getByRole("option", { name: /^Refunds/ })).toBeVisible();
      await saveForManual(page, "widget-search", size);

      await button(page, "Chat").click();
      await button(page, question).click();
      const log = page.getByRole("log");
      await expect(log.getByRole("link", { name: "Citation 1" })).toHaveAttribute("href", /shipping\.html/);
      await expect(button(log, "Copy the answer")).toBeVisible();
      await saveForManual(page, "widget-chat", size);
    },
    (url) => ({ answers: { provider: "openai", url: `${url}/v1`, model: "test" } }),
  );
});
