import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import * as oauth from "oauth4webapi";
import { checkAppearance, expect, markup, test } from "./harness";
import { button } from "./harness/controls";

const email = "ada@example.com";
const password = "lantern pickle orbit velvet";
const overHttp = { [oauth.allowInsecureRequests]: true };

test("M8: a member signs in, connects an app and disconnects it", async ({ page, server, admin }) => {
  await admin.kb("handbook", { "keys.md": "The signing key is rotated each spring." });
  const { invitation } = await admin.call("MemberService/CreateMember", { email, grants: [{ role: "viewer" }] });
  await admin.call("SessionService/AcceptInvitation", { token: invitation.token, password });

  const callback = createServer((_, response) => response.end("Back at the app"));
  await new Promise<void>((listening) => callback.listen(0, "127.0.0.1", listening));
  callback.unref();
  const redirectUri = `http://127.0.0.1:${(callback.address() as AddressInfo).port}/callback`;

  // The app discovers the server, and registers with a name that must stay text.
  const issuer = new URL(server.url);
  const discovery = await oauth.discoveryRequest(issuer, { algorithm: "oauth2", ...overHttp });
  const metadata = await oauth.processDiscoveryResponse(issuer, discovery);
  const wanted = { client_name: markup, redirect_uris: [redirectUri], token_endpoint_auth_method: "none" };
  const registration = await oauth.dynamicClientRegistrationRequest(metadata, wanted, overHttp);
  const client = await oauth.processDynamicClientRegistrationResponse(registration);

  const verifier = oauth.generateRandomCodeVerifier();
  const request = new URLSearchParams({
    response_type: "code",
    client_id: client.client_id,
    redirect_uri: redirectUri,
    state: "a+b c",
    resource: `${server.url}/mcp/handbook`,
    code_challenge: await oauth.calculatePKCECodeChallenge(verifier),
    code_challenge_method: "S256",
  });
  const authorize = `${metadata.authorization_endpoint}?${request}`;

  await page.goto(authorize);
  await page.getByLabel("Organization").fill(admin.tenant);
  await page.getByLabel("Email address").fill(email);
  await page.getByLabel("Password", { exact: true }).fill(password);
  await page.getByLabel("Password", { exact: true }).press("Enter");
  await expect(page.getByText(markup)).toBeVisible();
  await checkAppearance(page, "authorize");
  await button(page, "Deny").click();
  await expect(page).toHaveURL(/\/callback\?error=access_denied/);

  // A request with another destination leads nowhere.
  await page.goto(authorize.replace("%2Fcallback", "%2Felsewhere"));
  await expect(page.getByRole("alert")).toContainText("redirect_uri");

  await page.goto(authorize);
  await button(page, "Allow").click();
  await expect(page.getByText("Back at the app")).toBeVisible();
  callback.close();

  const answer = oauth.validateAuthResponse(metadata, client, new URL(page.url()), "a+b c");
  const none = oauth.None();
  const grant = oauth.authorizationCodeGrantRequest(metadata, client, none, answer, redirectUri, verifier, overHttp);
  const tokens = await oauth.processAuthorizationCodeResponse(metadata, client, await grant);
  const search = () =>
    fetch(`${server.url}/mcp/handbook`, {
      method: "POST",
      headers: { Authorization: `Bearer ${tokens.access_token}`, "Content-Type": "application/json" },
      body: JSON.stringify({
        jsonrpc: "2.0",
        id: 1,
        method: "tools/call",
        params: { name: "search", arguments: { query: "signing key" } },
      }),
    });
  expect(await (await search()).text()).toContain("each spring");

  await page.goto(`${server.url}/console/account`);
  await expect(page.getByRole("row", { name: "handbook" })).toContainText(markup);
  await checkAppearance(page, "account-apps");
  await button(page, `Disconnect: ${markup}`).click();
  await expect(page.getByText("No connected apps")).toBeVisible();
  await expect.poll(async () => (await search()).status).toBe(401);
});
