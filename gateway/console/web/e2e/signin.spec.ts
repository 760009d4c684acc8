import { join } from "node:path";
import { checkAppearance, duringOutage, expect, isolatedTest, markup, tabTo, test } from "./harness";

isolatedTest(
  "J1, J3: a token signs in by keyboard at the address asked for, in all tabs, until one signs out @long",
  async ({ page, context, server, admin }) => {
    await page.goto(`${server.url}/console/kbs?from=mail`);
    const field = page.getByLabel("Token or API key");
    async function enter(token: string): Promise<void> {
      await tabTo(field, "ControlOrMeta+a");
      await page.keyboard.insertText(token);
      await page.keyboard.press("Enter");
    }
    await enter("wrong");
    await expect(page.getByRole("alert")).toContainText("rejected this token");
    await checkAppearance(page, "signin");
    await enter(server.operator().token);
    await expect(page.getByRole("alert")).toContainText("That is an operator token");
    await duringOutage(page, server, () => enter(` Bearer ${admin.token} `));
    await page.keyboard.press("Enter");
    await expect(page.getByRole("heading", { name: "Knowledge bases", level: 1 })).toBeVisible();
    await expect(page).toHaveURL(/\/kbs\?from=mail$/);

    const other = await context.newPage();
    await other.goto(`${server.url}/console/cluster`);
    await expect(other.getByRole("heading", { name: "Cluster", level: 1 })).toBeVisible();
    await tabTo(other.getByRole("button", { name: "Sign out" }), "Enter");
    await expect(field).toBeVisible();
    await page.reload();
    await expect(field).toBeVisible();
  },
);

test("J1: a typed token stays while the sign-in methods are loaded again", async ({ page, server }) => {
  const methods = "**/console/sign-in/ways";
  await page.route(methods, (route) => route.fulfill({ status: 503 }));
  await page.goto(`${server.url}/console/kbs`);
  const field = page.getByLabel("Token or API key");
  await field.fill("typed-meanwhile");

  await page.unroute(methods);
  await page.getByRole("button", { name: "Try again" }).click();
  await expect(page.getByRole("button", { name: "Sign in with password" })).toBeVisible();
  await expect(field).toHaveValue("typed-meanwhile");
});

test("J1: a server without a terminal shows no secret, and its tokens' files sign in", async ({ page, server }) => {
  await expect.poll(() => server.output).toContain(`${server.url}/console`);
  expect(server.output).not.toMatch(/#link=|eyJ/);
  await page.goto(server.url);
  const chooser = page.waitForEvent("filechooser");
  await page.getByRole("button", { name: "Choose a file" }).click();
  await (await chooser).setFiles({ name: markup, mimeType: "text/plain", buffer: Buffer.from("Some other file") });
  await expect(page.getByRole("alert")).toContainText(`${markup} is not a token`);

  await page
    .getByRole("main")
    .drop({ files: ["dev-token", "dev-operator-token"].map((name) => join(server.data, name)) });
  await expect(page.getByText("dev · dev")).toBeVisible();
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await expect(page.getByRole("heading", { name: "Cluster", level: 1 })).toBeVisible();
});

test("J1: an API key signs in until it is revoked @long", async ({ page, server, admin }) => {
  const { apiKey, secret } = await admin.call("AccessService/CreateApiKey", { grants: [{ role: "viewer" }] });
  await page.goto(`${server.url}/console/kbs`);
  await page.getByLabel("Token or API key").fill(secret);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  await expect(page.getByText(`· ${admin.tenant}`)).toBeVisible();
  await page.goto(`${server.url}/health`); // or a late call from the page would be rejected first
  await admin.call("AccessService/RevokeApiKey", { name: apiKey.name });
  const call = { headers: { Authorization: `Bearer ${secret}` }, data: {} };
  await expect
    .poll(async () => (await page.request.post(`${server.url}/granary.v1.AccessService/WhoAmI`, call)).status())
    .toBe(401);
  await page.goto(`${server.url}/console/kbs`);
  await expect(page.getByRole("alert")).toContainText("Your session has expired");
  await expect(page).toHaveURL(/\/kbs$/);
});
