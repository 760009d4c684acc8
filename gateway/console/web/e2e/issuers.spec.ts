import type { Page } from "@playwright/test";
import { checkAppearance, expect, isolatedTest, Server, test } from "./harness";
import { Issuer } from "./harness/issuer";

const member = { tenant: "acme", roles: ["admin"] };
const staff = new Issuer("kb-console", member);
const operations = new Issuer("ops-console", { roles: ["operator"] });
let server: Server;

test.beforeAll(async () => {
  await Promise.all([staff.start(), operations.start()]);
  // Without a resource parameter, an issuer's access tokens are opaque, so only its ID tokens work.
  const issuers = [
    staff.entry({ name: "Acme" }),
    { ...operations.entry({ name: "Ops", id_token: true, parameters: {}, scopes: [] }), operator: true },
  ];
  server = await new Server({ auth: { issuers } }).start();
  await server.caller("acme").kb("plans", { "launch.md": "The launch is in March." });
});
test.beforeEach(() => void Object.assign(staff, { claims: member, tokenSeconds: 3600, events: [], down: false }));
test.afterAll(async () => {
  staff.stop();
  operations.stop();
  await server.remove();
});

const question = (): string => `${server.url}/console/kbs/plans/search?q=launch+%26+when`;
const answered = (page: Page) => expect(page.getByRole("article", { name: "Hit 1" })).toContainText("March");

async function signIn(page: Page, issuer: string, choice = "Allow"): Promise<void> {
  await page.getByRole("button", { name: `Continue with ${issuer}` }).click();
  await page.getByRole("link", { name: choice }).click();
}

async function untilTokenEnds(page: Page): Promise<void> {
  const token = await page.evaluate(() => JSON.parse(localStorage.getItem("granary.login.tenant") ?? "").token);
  const call = { headers: { Authorization: `Bearer ${token}` }, data: {} };
  await expect
    .poll(async () => (await page.request.post(`${server.url}/granary.v1.AccessService/WhoAmI`, call)).status())
    .toBe(401);
}

test("J1: issuers sign in a member and an operator, at the address asked for, and out again @long", async ({
  page,
}) => {
  await page.goto(question());
  await expect(page.getByRole("button", { name: "Operators: continue with Ops" })).toBeVisible();
  await checkAppearance(page, "signin-issuers");
  await signIn(page, "Acme");
  await answered(page);
  await expect(page).toHaveURL(question());

  await page.getByRole("link", { name: "Cluster" }).click();
  await signIn(page, "Ops");
  await expect(page.getByRole("heading", { name: "Cluster", level: 1 })).toBeVisible();
  await expect(page.getByText("user-1 · acme")).toBeVisible();

  await page.getByRole("button", { name: "Sign out" }).click();
  await expect.poll(() => [staff.events.at(-1), operations.events.at(-1)]).toEqual(["revoked", "revoked"]);
  expect(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage]))).not.toContain("eyJ");
  await page.getByRole("link", { name: "Also sign out of Acme" }).click();
  await page.getByRole("button", { name: "End the session" }).click();
  await expect(page.getByText("The session has ended")).toBeVisible();
});

isolatedTest(
  "J1: a token that has ended is renewed once for all tabs, also after its issuer was away @long",
  async ({ page, context }) => {
    staff.tokenSeconds = 8;
    await page.goto(question());
    await signIn(page, "Acme");
    await answered(page);
    staff.down = true;
    await untilTokenEnds(page);
    await page.reload();
    await expect(page.getByText("Acme is unavailable").first()).toBeVisible();

    // Leave the console first. A late call could use the refresh token, and be cancelled before it stores
    // the next.
    await page.goto(`${server.url}/health`);
    Object.assign(staff, { down: false, tokenSeconds: 3600, events: [] });
    const tabs = [page, await context.newPage()];
    await Promise.all(tabs.map((tab) => tab.goto(question()).then(() => answered(tab))));
    expect(staff.events).toEqual(["refresh_token"]);
  },
);

test("J1: a page that watches events goes on when its token ends @long", async ({ page }) => {
  const admin = server.caller("acme");
  await admin.kb("first-steps", { "early.md": "Before the token ended." });
  staff.tokenSeconds = 8;
  await page.goto(`${server.url}/console/start`);
  await signIn(page, "Acme");
  await expect(page.getByRole("group", { name: "early.md" })).toBeVisible();
  await untilTokenEnds(page);
  await admin.call("DocumentService/CreateDocument", {
    spec: { knowledgeBase: "first-steps", displayName: "late.md" },
    text: "After it.",
  });
  await expect(page.getByRole("group", { name: "late.md" })).toContainText("ready");
  await expect(page.getByRole("alert")).toBeHidden();
});

test("J1: a session that was ended at the issuer ends with its token @long", async ({ page }) => {
  staff.tokenSeconds = 8;
  await page.goto(question());
  await signIn(page, "Acme");
  await answered(page);
  await page.goto(`${staff.url}/session/end`);
  await page.getByRole("button", { name: "End the session" }).click();
  await expect(page.getByText("The session has ended")).toBeVisible();
  await page.goto(`${server.url}/health`);
  await untilTokenEnds(page);
  await page.goto(question());
  await expect(page.getByRole("alert")).toContainText("Your session has expired");
});

test("J1: a refusal, a token without a tenant and an answer to another attempt sign nobody in, and say why @long", async ({
  page,
}) => {
  await page.goto(question());
  await signIn(page, "Acme", "Deny");
  await expect(page.getByRole("alert")).toHaveText("Sign-in with Acme failed: <b>no</b>");
  await expect(page).toHaveURL(question());

  staff.claims = {};
  await signIn(page, "Acme");
  await expect(page.getByRole("alert")).toContainText("this server rejected the token");

  await page.getByRole("button", { name: "Continue with Acme" }).click();
  await expect(page.getByRole("link", { name: "Allow" })).toBeVisible();
  await page.goto(`${server.url}/console/sign-in?code=some&state=another`);
  await expect(page.getByRole("alert")).toContainText("started in another tab");
  await expect(page.getByRole("button", { name: "Sign out" })).toBeHidden();
});
