import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "@playwright/test";
import { type Caller, checkAppearance, expect, Server, test } from "./harness";
import { Issuer } from "./harness/issuer";

const idp = new Issuer("kb-console", { roles: ["staff"] }, "/console/sign-in/tenants/acme");
let server: Server;
let acme: Caller;

const question = (): string => `${server.url}/console/kbs/plans/search?q=launch+%26+when`;
const answered = (page: Page) => expect(page.getByRole("article", { name: "Hit 1" })).toContainText("March");

function setProvider(admin: Caller, issuer: string): Promise<unknown> {
  const identityProvider = {
    issuer,
    clientId: "kb-console",
    audience: "kb-console",
    displayName: "Acme",
    scopes: ["kb"],
    parameters: { resource: "urn:granary" },
    roles: { staff: "viewer" },
  };
  return admin.call("IdentityProviderService/SetIdentityProvider", { identityProvider });
}

/** Waits until the server offers a tenant's provider, or no longer does. That can take a second. */
async function untilOffered(tenant: string, isOffered = true): Promise<void> {
  const hasOffer = async () => "issuer" in (await (await fetch(`${server.url}/console/sign-in/ways/${tenant}`)).json());
  await expect.poll(hasOffer).toBe(isOffered);
}

async function typeTenant(page: Page, tenant: string): Promise<void> {
  await page.locator("input[name=organization]").fill(tenant);
  await page.getByRole("button", { name: "Continue", exact: true }).click();
}

/** Makes the console believe that its token is about to expire. */
function makeRenewalDue(page: Page): Promise<void> {
  return page.evaluate(() => {
    const login = JSON.parse(localStorage.getItem("granary.login.tenant") ?? "");
    localStorage.setItem("granary.login.tenant", JSON.stringify({ ...login, renewAt: 0, endsAt: 0 }));
  });
}

test.beforeAll(async () => {
  await idp.start();
  server = await new Server({}, ["--allow-loopback"]).start();
  acme = server.caller("acme");
  await acme.kb("plans", { "launch.md": "The launch is in March." });
});
test.afterAll(async () => {
  idp.stop();
  await server.remove();
});

test("M8: an admin sets the provider, and a user signs in there and returns to the same address", async ({
  page,
  open,
}) => {
  await open("/access/sso", { tenant: acme });
  await expect(page.getByText(`${server.url}/console/sign-in/tenants/acme`)).toBeVisible();
  await page.getByLabel("Provider", { exact: true }).selectOption("");
  await page.getByLabel("Issuer URL").fill(`${idp.url}/wrong`);
  await page.getByLabel("Client ID").fill("kb-console");
  await page.getByLabel("Button label").fill("Acme");
  await page.getByLabel("Audience", { exact: true }).fill("kb-console");
  await page.getByLabel("Scopes").fill("kb");
  await page.getByLabel("Roles of viewers").fill("staff");
  await page.getByLabel("Authorization parameters").fill("resource=urn:granary");
  await page.getByRole("button", { name: "Check and save" }).click();
  await expect(page.getByRole("alert")).toContainText("HTTP 404");

  await page.getByLabel("Issuer URL").fill(idp.url);
  await page.getByRole("button", { name: "Check and save" }).click();
  await expect(page.getByText(`Your users sign in with their account at ${idp.url}.`)).toBeVisible();
  await checkAppearance(page, "access-sso");
  await page.getByRole("button", { name: "Sign out" }).click();

  await untilOffered("acme");
  await page.goto(question());
  await page.getByRole("button", { name: "Use your organization's SSO" }).click();
  await typeTenant(page, "globex");
  await expect(page.getByRole("alert")).toContainText("No single sign-on is set up");
  await typeTenant(page, "Acme");
  await page.getByRole("link", { name: "Allow" }).click();
  await answered(page);
  await expect(page).toHaveURL(question());

  // Any page renews and revokes the token, although its own policy does not allow the provider.
  await makeRenewalDue(page);
  await page.reload();
  await answered(page);
  await page.getByRole("button", { name: "Sign out" }).click();
  await expect.poll(() => idp.events).toEqual(["authorization_code", "refresh_token", "revoked"]);
  await expect(page.getByRole("button", { name: "Continue with Acme" })).toBeVisible();
  await checkAppearance(page, "signin-sso");
});

test("M8: a link leads to the tenant's provider, whose removal signs its users out @long", async ({ page }) => {
  await setProvider(acme, idp.url);
  await untilOffered("acme");
  await page.goto(`${question()}&tenant=acme`);
  await page.getByRole("button", { name: "Continue with Acme" }).click();
  await page.getByRole("link", { name: "Allow" }).click();
  await answered(page);

  await page.goto(`${server.url}/health`);
  await acme.call("IdentityProviderService/DeleteIdentityProvider");
  await untilOffered("acme", false);
  await makeRenewalDue(page);
  await page.goto(question());
  await expect(page.getByRole("alert")).toContainText("Your session has expired");
});

test("M8: a provider that forwards a user to another tenant's does not get their code", async ({ page }) => {
  const paths: string[] = [];
  let url = "";
  const forwarder = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", url);
    paths.push(pathname);
    if (pathname === "/authorize") {
      // This is how acme's provider answers if it does not name itself (RFC 9207).
      const answer = `code=of-acme&state=${searchParams.get("state")}`;
      response.writeHead(302, { Location: `${server.url}/console/sign-in/tenants/acme?${answer}` }).end();
      return;
    }
    const endpoints = { authorization_endpoint: `${url}/authorize`, token_endpoint: `${url}/token` };
    response.end(JSON.stringify({ issuer: url, jwks_uri: `${idp.url}/jwks`, ...endpoints }));
  });
  await once(forwarder.listen(0, "127.0.0.1"), "listening");
  url = `http://127.0.0.1:${(forwarder.address() as AddressInfo).port}`;

  try {
    await setProvider(server.caller("initech"), url);
    await page.goto(`${server.url}/console/?tenant=initech`);
    await expect(page.getByText(`Signs you in to initech at ${new URL(url).host}`)).toBeVisible();
    await page.getByRole("button", { name: "Continue with Acme" }).click();

    await expect(page.getByRole("alert")).toContainText("another provider answered");
    expect(paths).not.toContain("/token");
  } finally {
    forwarder.close().closeAllConnections();
  }
});
