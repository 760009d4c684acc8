import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { binary, Caller, expect, isolatedTest, root, Server } from "./harness";
import { distribution, freePort, Keycloak } from "./harness/keycloak";

const password = "lantern pickle orbit velvet";

/** The documents, by the principal that may read each. */
const documents = {
  everyone: "The budget for coffee is unlimited.",
  "group:finance": "The budget for salaries is two million.",
  "user:ada@example.com": "The budget for the analytical engine is approved.",
  "group:legal": "The budget for the lawsuit is secret.",
};

/** Two users without a role in Keycloak. Eve has entered the address of a member, and nobody has verified it. */
const moreUsers = `
  add() {
    kcadm.sh create users -r acme -s username=$1 -s enabled=true -s email=$2 -s emailVerified=$3 \\
      -s firstName=$1 -s lastName=Example -s 'credentials=[{"type": "password", "value": "${password}"}]'
  }
  add bob bob@example.com true
  add eve ceo@example.com false`;

/** A second realm, for the tenant globex. It also has a user ada, who is somebody else. */
const asGlobex = (script: string): string => script.replaceAll("acme", "globex").replaceAll("Acme", "Globex");

let keycloak: Keycloak | undefined;
let server: Server | undefined;

isolatedTest.afterAll(async () => {
  await server?.remove();
  await keycloak?.stop();
});

/** Returns the guide's code blocks in a language, with the addresses of this test. */
function guideBlocks(language: string, keycloakUrl: string, granaryUrl: string): string {
  const guide = readFileSync(join(root, "docs/guides/keycloak.md"), "utf8")
    .replaceAll("https://login.example.com", keycloakUrl)
    .replaceAll("https://kb.example.com", granaryUrl);
  return [...guide.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, "gms"))].map(([, code]) => code).join("");
}

async function signIn(page: Page, url: string, user: string, tenant = "Acme"): Promise<void> {
  await page.context().clearCookies();
  await page.goto(`${url}/console/?tenant=${tenant.toLowerCase()}`);
  await page.getByRole("button", { name: `Continue with ${tenant}` }).click();
  await page.locator("#username").fill(user);
  await page.locator("#password").fill(password);
  await page.locator("#kc-login").click();
}

/** Returns the token of the session. */
async function tokenOf(page: Page): Promise<string> {
  await expect(page.getByRole("button", { name: "Sign out" })).toBeVisible();
  return (await page.context().cookies()).find(({ name }) => name.startsWith("granary-session"))?.value ?? "";
}

/** Searches with the token that the browser got, and returns the principals of the documents that it finds. */
async function findAndSignOut(page: Page, url: string): Promise<string[]> {
  const found = await new Caller({ url }, await tokenOf(page)).call("SearchService/Search", {
    knowledgeBase: "wiki",
    query: "budget",
  });

  await page.getByRole("button", { name: "Sign out" }).click();
  return Object.entries(documents).flatMap(([principal, text]) =>
    JSON.stringify(found).includes(text) ? principal : [],
  );
}

isolatedTest(
  "M6, M8, M9: after the Keycloak guide in two realms, users find only their documents @long",
  async ({ page }) => {
    isolatedTest.skip(!distribution, "GRANARY_TEST_KEYCLOAK names no Keycloak");
    isolatedTest.setTimeout(20 * 60_000);

    keycloak = new Keycloak();
    await keycloak.start();
    const url = `http://127.0.0.1:${await freePort()}`;
    server = new Server({ auth: { sso_max_age: "10s" } }, ["--allow-loopback"]);
    server.url = url;
    await server.start();

    const [admin, globex] = [server.caller("acme"), server.caller("globex")];
    const cliOf = ({ token }: Caller) =>
      `granary() { GRANARY_SERVER=${url} GRANARY_TOKEN=${token} "${binary}" "$@"; }\n`;
    const guide = guideBlocks("sh", keycloak.url, url);
    await keycloak.run(cliOf(admin) + guide + moreUsers);
    await keycloak.run(cliOf(globex) + asGlobex(guide));

    await globex.kb("wiki", { "budget.md": "The budget of globex is its own." });
    await admin.kb("wiki");
    for (const [principal, text] of Object.entries(documents)) {
      const access = { allow: [{ principals: [principal] }] };
      await admin.call("DocumentService/CreateDocument", { spec: { knowledgeBase: "wiki", access }, text });
    }
    await admin.processed("wiki");
    for (const email of ["bob@example.com", "ceo@example.com"]) {
      const member = { email, grants: [{ role: "editor" }], groups: ["legal"], skipInvitation: true };
      await admin.call("MemberService/CreateMember", member);
    }

    // Ada becomes a member. Her role and group come from Keycloak.
    await signIn(page, url, "ada");
    expect(await findAndSignOut(page, url)).toEqual(["everyone", "group:finance", "user:ada@example.com"]);

    // The other realm's ada has the same address and group, but only in her own tenant.
    await signIn(page, url, "ada", "Globex");
    const ofGlobex = await tokenOf(page);
    const whoIs = (token: string) => new Caller({ url }, token).call("AccessService/WhoAmI");
    expect((await whoIs(ofGlobex)).tenant).toBe("tenants/globex");
    expect(await findAndSignOut(page, url)).toEqual([]);

    // A session follows her address at Keycloak, and ends when she is disabled there.
    await signIn(page, url, "ada");
    const ofAda = await tokenOf(page);
    const changeAda = (setting: string) =>
      keycloak?.run(
        `kcadm.sh update "users/$(kcadm.sh get users -r acme -q username=ada --fields id --format csv --noquotes)" -r acme -s ${setting}`,
      );
    await changeAda("email=king@example.com");
    await expect.poll(async () => (await whoIs(ofAda)).member, { timeout: 60_000 }).toBe("members/king@example.com");
    await changeAda("enabled=false");
    await expect(() => expect(whoIs(ofAda)).rejects.toThrow("unauthenticated")).toPass();

    // Bob's verified address links him to a member.
    await signIn(page, url, "bob");
    await expect(page.getByText("bob@example.com · acme")).toBeVisible();
    await page.goto(`${url}/console/kbs/wiki/search?q=budget`);
    await expect(page.getByRole("article", { name: /^Hit/ })).toHaveCount(2);
    expect(await findAndSignOut(page, url)).toEqual(["everyone", "group:legal"]);

    await signIn(page, url, "eve");
    await expect(page.getByRole("alert")).toContainText("has not marked your email address as verified");

    await admin.call("MemberService/DeleteMember", { name: "bob@example.com" });
    await signIn(page, url, "bob");
    await expect(page.getByRole("alert")).toContainText("You have no role here");

    // The realm offers the scope groups, which this client lacks. Keycloak also has its own error for a wrong secret.
    const initech = server.caller("initech");
    const check = async () =>
      JSON.stringify((await initech.call("IdentityProviderService/GetIdentityProvider", { check: true })).problems);
    await keycloak.run(`${cliOf(initech)}
      granary sso get --check
      kcadm.sh create client-scopes -r acme -s name=groups -s protocol=openid-connect
      kcadm.sh create clients -r acme -s id=initech -s clientId=initech -s secret=first \
        -s 'redirectUris=["${url}/console/sign-in/tenants/initech"]'
      echo first | granary sso set --preset oidc --issuer ${keycloak.url}/realms/acme --client-id initech --client-secret-file -
      ${cliOf(globex)} granary sso get --check`);
    expect(await check()).toContain("does not request");
    expect(await check()).not.toContain("client secret");
    await keycloak.run("kcadm.sh update clients/initech -r acme -s secret=second");
    expect(await check()).toContain("client secret");
  },
);
