import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, root, test } from "./harness";
import { button } from "./harness/controls";
import { saveForManual } from "./harness/manual";
import { cite, Model } from "./harness/model";
import { withStubService } from "./harness/stubService";

test("the README's first search works in the console @manual @long", async ({ page, server, open }) => {
  await server.cli("kb", "create", "runbooks", "--display-name", "Runbooks");
  await server.cli("doc", "add", "runbooks", join(root, "docs/runbooks"), "--wait");

  await open("/kbs/runbooks/search", { tenant: server.caller("dev") });
  await page.getByLabel("Query").fill("the server uses too much memory, what can I do?");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("article", { name: "Hit 1", exact: true })).toContainText("memory-high.md");
  await saveForManual(page, "console");
});

test("the README's picture shows a cited answer from the runbooks @manual @long", async ({ page, open }) => {
  // The scripted LLM only quotes sentences, and only those that the search has put into its prompt.
  const sentences = [
    "Lower `memory.indexes`, or unload small, idle knowledge bases sooner with `memory.trim_after` and `memory.passivate_after`.",
    "Give the server more memory, or run fewer parsers (`parse.workers`).",
    "Move the largest tenant with `granary cluster relocate TENANT --to NODE`, or add a node.",
  ];
  const model = new Model();
  model.answer = (prompt) => sentences.filter((s) => prompt.includes(s)).map((s) => `- ${cite(prompt, s)}\n`);

  await withStubService(
    model.serve,
    async (server) => {
      await server.cli("kb", "create", "runbooks", "--display-name", "Runbooks");
      await server.cli("doc", "add", "runbooks", join(root, "docs/runbooks"), "--wait");

      const size = { width: 1440, height: 724 };
      await page.setViewportSize(size);
      await open("/home", { tenant: server.caller("dev") });
      await page.getByLabel("Question", { exact: true }).fill("The server uses too much memory. What can I do?");
      await button(page, "Ask").click();
      await expect(button(page, "Regenerate")).toBeVisible();

      const citations = page.getByRole("log").getByRole("button", { name: /^Citation 1:/ });
      await expect(citations).toHaveCount(sentences.length);
      await citations.first().click();
      await expect(page.getByText("If the server uses too much memory")).toBeInViewport();
      await page.mouse.move(0, 0);
      await saveForManual(page, "answer", size);
    },
    (url) => ({ answers: { provider: "openai", url: `${url}/v1`, model: "test" } }),
  );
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
