import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page, Route } from "@playwright/test";
import { checkAppearance, expect, isolatedTest, Server, test } from "./harness";
import { button } from "./harness/controls";
import { cite, Model } from "./harness/model";

const fact = "Rotate the signing key every 90 days.";
const pages: Record<string, string> = {
  "/": `<h1>Acme manual</h1><p>Acme delivers parcels by bicycle. Read about <a href="/security">security</a> and <a href="/billing">billing</a>.`,
  "/security": `<h1>Security</h1><h2 id="login">Passwords</h2><p>A password has at least twelve characters.
    <h2 id="s-2">Key rotation</h2><p>${fact} ${"The previous signing key stays valid until its last token has expired. ".repeat(16)}`,
  "/billing": `<h1>Billing</h1><h2 id="invoices">Invoices</h2><p>Invoices are sent on the first day of each month.`,
};

/** What the site's owner has pasted into its template. */
let snippet = "";
const site = createServer(({ url = "" }, response) => {
  response.writeHead(pages[url] ? 200 : 404, { "Content-Type": "text/html; charset=utf-8" }).end(
    `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>${/<h1>(.*?)</.exec(pages[url] ?? "")?.[1]}</title>
    <body style="font-family: sans-serif; max-width: 720px; margin: auto; padding: 12px"><header>${snippet}</header><main>${pages[url]}</main>`,
  );
});
const model = new Model();
let server: Server;
let home: string;
let link: string;

// These are the steps of the quickstart, on an empty server.
test.beforeAll(async () => {
  await once(site.listen(0, "127.0.0.1"), "listening");
  const { port } = site.address() as AddressInfo;
  home = `http://127.0.0.1:${port}`;
  const config = {
    fetch: { allow_networks: ["127.0.0.1/32"], ports: [port] },
    answers: { per_tenant: 1, rewrite: "rules" },
  };
  server = new Server(config, ["--tier", "starter", "--llm-url", (await model.start()).url, "--llm-model", "test"]);
  await server.start();
  await server.cli("kb", "create", "site");
  await server.cli("sync", "site", `${home}/`, "--wait");
  const { stderr } = await server.cli("key", "public", "site", "--origin", home, "--answers-per-day", "200");
  snippet = /<script.*widget>/s.exec(stderr)?.[0] ?? "";
  link = /\S+\/share\/\S+/.exec(stderr)?.[0] ?? "";
});

test.afterAll(async () => {
  await server.remove();
  model.stop();
  site.close();
});

/** Collects what a page requests from Granary, besides the script. */
function watchRequests(page: Page): string[] {
  const paths: string[] = [];
  page.on("request", (r) => r.url().startsWith(server.url) && !r.url().endsWith("/widget.js") && paths.push(r.url()));
  return paths;
}

isolatedTest(
  "M5: a static site gets search and chat from one script and one element, by keyboard",
  async ({ page }) => {
    const requests = watchRequests(page);
    const { keyboard } = page;
    await page.clock.install();
    await page.goto(home);
    await expect(page.getByRole("combobox")).toBeVisible();
    await page.clock.pauseAt(Date.now() + 600_000);
    expect(requests).toEqual([]);

    await Promise.all([page.waitForResponse(/WhoAmI/), keyboard.press("Control+k")]);
    const result = page.getByRole("listbox").getByRole("group");
    for (const key of "rotating my signing keys?") {
      await keyboard.type(key);
      await page.clock.runFor(300);
    }
    await expect(result.first()).toContainText("Key rotation"); // before the typing has ended
    await page.clock.resume();
    await expect(page.getByRole("option", { name: "Ask AI" })).toContainText("?");
    await expect(result.getByRole("option")).toHaveText([/^Key rotationRotate the signing key/]);
    await checkAppearance(page, "public-search");
    await keyboard.press("Enter");
    await page.waitForURL(`${home}/security#s-2`);

    model.answer = (prompt) => [cite(prompt, fact)];
    await keyboard.press("Meta+k");
    await keyboard.insertText("key rota");
    await expect(result.locator("mark").filter({ hasText: "rotation" })).toBeVisible();
    await keyboard.press("ArrowUp");
    await keyboard.press("Enter");
    const log = page.getByRole("log");
    await expect(log.getByRole("link", { name: "Citation 1" })).toHaveAttribute("href", `${home}/security#s-2`);
    await button(log, "Copy the answer").press("Enter");
    await expect(button(log, "Copied")).toBeVisible();
    expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(
      `${fact} [1]\n\n[1] Security ${home}/security#s-2`,
    );
    expect(requests.splice(0).join()).not.toContain("math");
    await page.clock.runFor(2000); // choosing the chat has cancelled the search that was due at the pause

    await page.goto(`${home}/billing`);
    await expect(log).toContainText(fact);
    expect(requests).toEqual([]);
    model.answer = (prompt) => [cite(prompt, fact).replace("90 days", () => "45 days, or $\\frac{a_i}{b_i}$ of `$x$`")];
    await page.getByRole("textbox").pressSequentially("Why?\n");
    await expect(log.locator("math mfrac")).toBeVisible();
    await expect(log.locator("code")).toHaveText("$x$");
    await expect(log).toContainText("Not in the source: 45");
    await expect(page.getByRole("switch")).toHaveCount(0);
    await checkAppearance(page, "public-chat");
  },
);

isolatedTest("M5: results follow each key, and a late response does not replace a newer one", async ({ page }) => {
  await page.clock.install();
  await page.goto(home);
  await page.clock.pauseAt(Date.now() + 600_000); // the pause that ends the typing never comes
  const box = page.getByRole("combobox");
  const result = page.getByRole("listbox").getByRole("group");

  const held: Route[] = [];
  await page.route(/SearchService\/Search/, (route) =>
    route.request().postDataJSON()?.query === "pa" ? held.push(route) : route.continue(),
  );
  await box.pressSequentially("pass");
  await expect(result).toHaveText([/Passwords/]);
  await box.fill("invo");
  await expect(result).toHaveText([/Invoices/]);

  expect(held).toHaveLength(1);
  const late = held[0] as Route;
  await Promise.all([page.waitForEvent("requestfinished", (r) => r === late.request()), late.continue()]);
  await box.press("Enter");
  await page.waitForURL(`${home}/billing#invoices`);
});

test("M5: the hosted page has the assistant's settings, and a question waits its turn @long", async ({
  page,
  open,
}) => {
  await open("/kbs/site/settings", { tenant: server.caller("dev") });
  const form = page.getByRole("region", { name: "Assistant" });
  await form.getByLabel("Instructions").fill("Speak like a pirate.");
  await form.getByLabel("Greeting").fill("Welcome to Acme!");
  await form.getByLabel("Starter questions").fill("When do I rotate the key?\nWhen are invoices sent?");
  await button(form, "Save").click();
  await expect(form.getByRole("status")).toHaveText("Saved");
  await checkAppearance(page, "settings-assistant");

  await page.goto(link);
  await button(page, "Chat").click();
  const log = page.getByRole("log");
  await expect(log).toContainText("Welcome to Acme!");
  await checkAppearance(page, "public-page");
  let release: (() => void) | undefined;
  model.answer = async function* (prompt) {
    if (!release)
      await new Promise<void>((resolve) => {
        release = resolve;
      });
    yield prompt.includes("like a pirate") ? cite(prompt, fact) : "I have no instructions.";
  };
  const first = server.cli("ask", "site", "When do I rotate the key?");
  await expect.poll(() => release).toBeDefined();
  await button(log, "When do I rotate the key?").press("Enter");
  await expect(log).toContainText("Your place in the queue: 1");
  release?.();
  await first;
  await expect(log).toContainText(fact);
  await page.keyboard.type("thanks!\n");
  await expect(log.getByRole("article").last()).toHaveText(/You're welcome!$/);

  await open("/kbs/site/quality/queries", { tenant: server.caller("dev") });
  await expect(page.getByRole("listitem").first()).toContainText(/rotate the key.*2 searches/);
  await checkAppearance(page, "quality-queries");
});

test("M5: the console makes a knowledge base public, marks restricted documents and warns of limits @long", async ({
  page,
  open,
}) => {
  const tenant = server.caller("team");
  await tenant.kb("notes", { "keys.md": `# Keys\n\n## Rotation\n\n**${fact}** See [the guide](guide.md).` });
  const spec = { knowledgeBase: "notes", displayName: "vault.txt", access: { allow: [{ principals: ["everyone"] }] } };
  await tenant.call("DocumentService/CreateDocument", { spec, text: "The signing key is in the vault." });
  await tenant.processed("notes");
  await server
    .operator()
    .call("TenantAdminService/UpdateTenant", { name: "team", limitOverrides: { documentsPerKnowledgeBase: 2 } });
  await open("/kbs/notes/documents", { tenant });
  await expect(page.getByRole("row").filter({ hasText: "restricted" })).toHaveText([/vault/]);
  await expect(page.getByRole("note")).toContainText("Documents in notes: 100% used");
  await checkAppearance(page, "documents-restricted");
  await open("/kbs/notes/search?q=key", { tenant });
  await expect(page.getByRole("article").filter({ hasText: "restricted" })).toHaveText([/vault/]);

  await page.getByRole("link", { name: "Widget" }).click();
  await page.getByLabel("Layout").selectOption("dialog");
  await button(page, "Make public").click();
  await button(page, "Create key").click();
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Answers per day").fill("1");
  await button(page, "Save").click();
  await expect(page.getByText("Chat: 1 answer per day")).toBeVisible();
  await checkAppearance(page, "widget-public-key");

  snippet = await page.locator("pre").first().innerText();
  await page.goto(home);
  await page.keyboard.press("Control+k");
  await page.keyboard.insertText("signing key");
  await expect(page.getByRole("group").getByRole("option")).toHaveText([`Rotation${fact} See the guide.`]);
  await checkAppearance(page, "widget-dialog");
  model.answer = (prompt) => [cite(prompt, fact)];
  await page.getByRole("option", { name: "Ask AI" }).click();
  await expect(page.getByRole("log")).toContainText(fact);
  await page.keyboard.type("Why?\n");
  await expect(page.getByRole("alert")).toContainText("Chat has reached its limit for today");
});
