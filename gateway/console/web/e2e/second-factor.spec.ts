import type { Page } from "@playwright/test";
import { Caller, checkAppearance, expect, test } from "./harness";
import { appCode } from "./harness/authenticator";
import { button, confirm } from "./harness/controls";

const email = "ada@example.com";
const password = "lantern pickle orbit velvet";

async function signIn(page: Page): Promise<void> {
  await page.getByLabel("Email address").fill(email);
  await page.getByLabel("Password", { exact: true }).fill(password);
  await button(page, "Sign in with password").click();
}

async function setPassword(page: Page): Promise<void> {
  await page.getByLabel("New password").fill(password);
  await page.getByLabel("Repeat password").fill(password);
  await button(page, "Set password").click();
}

async function enterCode(page: Page, label: string, code: string): Promise<void> {
  await page.getByLabel(label, { exact: true }).fill(code);
  await button(page, "Continue").click();
}

async function readKey(page: Page): Promise<string> {
  return page.getByText(/^([A-Z2-7]{4} ){7}[A-Z2-7]{4}$/).innerText();
}

async function saveRecoveryCodes(page: Page): Promise<string[]> {
  const codes = await page.getByText(/^([a-z2-7]{4}-){3}/).innerText();
  await button(page, "I have saved them").click();
  return codes.split("\n");
}

test("M8: a colleague sets up a required second factor, and signs in with it where they began", async ({
  page,
  server,
  admin,
}) => {
  await admin.call("MemberService/UpdateSignInPolicy", { policy: { requireSecondFactor: true } });
  const { invitation } = await admin.call("MemberService/CreateMember", { email, grants: [{ role: "viewer" }] });
  await page.goto(invitation.url);
  await setPassword(page);
  const key = await readKey(page);
  await checkAppearance(page, "second-factor-setup");
  await enterCode(page, "Code for the new key", appCode(key));
  expect(await saveRecoveryCodes(page)).toHaveLength(10);
  await button(page, "Sign out").click();

  await page.goto(`${server.url}/console/account?from=mail`);
  await expect(button(page, "Use a token or API key")).toBeVisible();
  await expect(page.getByRole("main")).not.toContainText(/granary (token|key)|terminal|dev-token/);
  await signIn(page);
  await enterCode(page, "Code", "wrong");
  await expect(page.getByRole("alert")).toContainText("The code is wrong");
  await enterCode(page, "Code", appCode(key, 1));
  await expect(page.getByText("10 recovery codes left")).toBeVisible();
  await expect(page).toHaveURL(/\/account\?from=mail$/);
});

test("M8: a member manages their second factor and sessions, and is shown a reset @long", async ({
  page,
  server,
  admin,
}) => {
  const { invitation } = await admin.call("MemberService/CreateMember", { email, grants: [{ role: "viewer" }] });
  await page.goto(invitation.url);
  await setPassword(page);
  await page.getByRole("link", { name: "Account" }).click();
  await button(page, "Set up a second factor").click();
  await page.getByLabel("Your password").fill(password);
  await button(page, "Continue").click();
  await enterCode(page, "Code for the new key", appCode(await readKey(page)));
  await expect(button(page, "Download")).toBeVisible();
  await checkAppearance(page, "recovery-codes");
  const [first = "", second = "", third = ""] = await saveRecoveryCodes(page);

  await test.step("a reset link needs a code, and is shown", async () => {
    await button(page, "Sign out").click();
    await checkAppearance(page, "signin-colleague");
    const reset = await admin.call("MemberService/ResetMemberPassword", { name: email });
    await page.goto(reset.invitation.url);
    await setPassword(page);
    await expect(page.getByRole("heading", { name: "Enter your code" })).toBeVisible();
    await checkAppearance(page, "second-factor-code");
    await enterCode(page, "Code", first);
    await expect(page.getByRole("status", { name: "Account notice" })).toContainText("reset your password");
  });

  await test.step("end another session", async () => {
    const { session } = await admin.call("SessionService/SignIn", {
      tenant: admin.tenant,
      email,
      password,
      code: second,
    });
    await page.goto(`${server.url}/console/account`);
    await expect(page.getByRole("table", { name: "Resets and links" })).toContainText("reset your password");
    await checkAppearance(page, "account-sessions");
    await page.getByRole("button", { name: /^End: Unknown program/ }).click();
    const whoAmI = () => new Caller(server, session.token).call("AccessService/WhoAmI").catch(() => "rejected");
    await expect.poll(whoAmI).toBe("rejected");
  });

  await button(page, "Dismiss").click();
  await button(page, "Turn off").click();
  await page.getByLabel("Your password").fill(password);
  await page.getByRole("dialog").getByLabel("Code").fill(third);
  await confirm(page, "Turn off");
  await expect(button(page, "Set up a second factor")).toBeVisible();
  await expect(page.getByRole("status", { name: "Account notice" })).toHaveCount(0);
});

test("M6, M8: an admin invites a list, searches it, and requires a second factor @long", async ({
  page,
  open,
  admin,
}) => {
  await open("/access");
  await button(page, "Invite from a list").click();
  await page.getByLabel("Email addresses").fill(`Lovelace, Ada <${email}>; bob@example.com\n${email}, cy.example.com`);
  await checkAppearance(page, "members-invite");
  await confirm(page, "Invite");
  await expect(page.getByRole("list", { name: "Skipped" })).toContainText("cy.example.com");
  await button(page, `Copy link of ${email}`).click();
  const token = (await page.evaluate(() => navigator.clipboard.readText())).split("#")[1];

  const setup = await admin.call("SessionService/PrepareSecondFactor", { invitationToken: token });
  const newSecondFactor = { id: setup.id, code: appCode(setup.secret) };
  await admin.call("SessionService/AcceptInvitation", { token, password, newSecondFactor });

  const members = page.getByRole("table", { name: "Members", exact: true });
  await page.getByLabel("Search members").fill("ADA");
  await expect(members).not.toContainText("bob@example.com");
  await checkAppearance(page, "members-invited");

  await button(page, "Require it").click();
  await confirm(page, "Require");
  await expect(page.getByText("A second factor is required")).toBeVisible();
  await button(page, `Reset: second factor of ${email}`).click();
  await confirm(page, "Reset");
  await expect(button(page, `Reset: second factor of ${email}`)).toHaveCount(0);
});
