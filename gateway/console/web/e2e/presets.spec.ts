import type { Page } from "@playwright/test";
import { checkAppearance, expect, Server, test } from "./harness";
import { button } from "./harness/controls";
import { FakeIdp, fakeIdpProgram } from "./harness/fakeIdp";
import { cite, Model } from "./harness/model";

const email = "ada@example.com";
const fact = "The launch is in March.";
const idp = new FakeIdp();
const model = new Model();
let server: Server;

test.skip(!fakeIdpProgram, "CONSOLE_TEST_FAKE_IDP names no build of cmd/dev/fakeidp");

test.beforeAll(async () => {
  server = await new Server({ answers: { ...(await model.start()), rewrite: "rules" } }, ["--allow-loopback"]).start();
  model.answer = (prompt) => [cite(prompt, fact)];
});
test.afterEach(() => idp.stop());
test.afterAll(async () => {
  await server.remove();
  model.stop();
});

async function signIn(page: Page): Promise<void> {
  await page.getByRole("button", { name: /^Continue with/ }).click();
  await button(page, email).click();
  await expect(button(page, "Sign out")).toBeVisible();
}

for (const [preset, tier] of Object.entries({ entra: "", google: " @long", okta: " @long" })) {
  test(`M9: an admin tests and saves the preset ${preset}, and a question outlasts a session${tier}`, async ({
    page,
    open,
  }) => {
    const admin = server.caller(preset);
    await admin.kb("plans", { "launch.md": fact });
    await idp.start(preset);
    await idp.set("clients", {
      id: "kb",
      secret: "s3cret",
      groups: true,
      redirect_uris: [`${server.url}/console/sign-in/tenants/${preset}`],
    });
    await idp.set("accounts", { id: "ada", email, groups: ["sales"] });
    const testSignIn = async (result: string) => {
      const opened = page.context().waitForEvent("page");
      await button(page, "Test sign-in").click();
      const popup = await opened;
      await button(popup, email).click({ noWaitAfter: true });
      await expect(page.getByRole("alert")).toContainText(result);
      await popup.close();
    };

    await open("/access/sso", { tenant: admin });
    await page.getByLabel("Provider", { exact: true }).selectOption(preset);
    await page.getByLabel("Issuer URL").fill(idp.issuer);
    await page.getByLabel("Client ID").fill("kb");
    await page.getByLabel("Client secret").fill("s3cret");
    await page.getByLabel("Allowed domains").fill("example.com");
    await page.getByLabel("Role of new members").selectOption("viewer");
    if (preset === "entra") {
      await testSignIn("has not marked your email address as verified");
      await page.getByLabel("Trust the provider's email addresses").check();
    }
    await testSignIn(`would sign in as the new member ${email}`);
    await checkAppearance(page, "access-sso-test");
    await button(page, "Check and save").click();
    await expect(page.getByText(`Your users sign in with their account at ${idp.issuer}.`)).toBeVisible();
    await button(page, "Sign out").click();

    await page.goto(`${server.url}/console/?tenant=${preset}`);
    await signIn(page);
    const readable = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, document.cookie]));
    expect(readable).not.toMatch(/grnm_|eyJ/);

    // Her session ends while she is typing.
    const question = page.getByLabel("Question", { exact: true });
    await question.fill("When is the launch?");
    await page.context().clearCookies();
    await question.press("Enter");
    await expect(page.getByRole("alert")).toContainText("Your session has expired");
    await signIn(page);
    await expect(question).toHaveValue("When is the launch?");
    await expect(page.getByRole("alert")).toHaveCount(0);
    await question.press("Enter");
    await expect(page.getByRole("article").last()).toContainText("March");
  });
}

test("M9: an admin is stopped before locking herself out, and learns of a rejected secret", async ({ page }) => {
  const client = { id: "kb", secret: "s3cret", redirect_uris: [`${server.url}/console/sign-in/tenants/solo`] };
  await idp.start("okta");
  await idp.set("clients", client);
  await idp.set("accounts", { id: "ada", email, unverified: true, claims: { roles: ["owners"] } });
  await server.caller("solo").call("IdentityProviderService/SetIdentityProvider", {
    identityProvider: {
      preset: "okta",
      issuer: idp.issuer,
      clientId: client.id,
      clientSecret: client.secret,
      domains: ["example.com"],
      trustUnverifiedEmail: true,
      roles: { owners: "admin" },
    },
  });
  await page.goto(`${server.url}/console/?tenant=solo`);
  await signIn(page);

  await page.goto(`${server.url}/console/access/keys`);
  await button(page, "New key").click();
  await page.getByRole("dialog").getByLabel("Name").fill("Okta");
  await page.getByRole("dialog").getByLabel("Role").selectOption("scim");
  await expect(page.getByRole("dialog").getByLabel("Expires")).toHaveValue("0");
  await button(page, "Create key").click();
  await expect(page.getByRole("row", { name: /Okta/ })).toContainText("scim");

  await idp.set("clients", { ...client, secret: "rotated" });
  await page.goto(`${server.url}/console/access/sso`);
  await expect(page.getByRole("alert")).toContainText("rejects the client id or client secret");
  await page.getByLabel("Client secret").fill("rotated");
  await button(page, "Check and save").click();
  await expect(page.getByRole("alert")).toHaveCount(0);

  await page.getByLabel("Trust unverified addresses").uncheck();
  await button(page, "Check and save").click();
  await expect(page.getByRole("alert")).toContainText("could lock you out");
  await button(page, "Save even if it locks me out").click();
  await expect(async () => {
    const { identityProvider } = await server.caller("solo").call("IdentityProviderService/GetIdentityProvider");
    expect(identityProvider.trustUnverifiedEmail).toBeFalsy();
  }).toPass();
});
