import type { Page } from "@playwright/test";
import { Caller, checkAppearance, expect, test } from "./harness";
import { agreeToWidening, button } from "./harness/controls";

const email = "ada.lovelace@example.com";
const password = "lantern pickle orbit velvet";

async function enterNewPassword(page: Page, text: string, action: string): Promise<void> {
  await page.getByLabel("New password").fill(text);
  await page.getByLabel("Repeat password").fill(text);
  await button(page, action).click();
}

async function signIn(page: Page, text: string): Promise<void> {
  await page.getByLabel("Email address").fill(email);
  await page.getByLabel("Password", { exact: true }).fill(text);
  await button(page, "Sign in with password").click();
}

test("M6: an admin adds, edits, resets and removes a member @long", async ({ page, open, admin }) => {
  await open("/access");
  await button(page, "Add member").click();
  await page.getByLabel("Email address").fill(email);
  await page.getByLabel("Groups").fill("finance\nlegal");
  await checkAppearance(page, "members-add");
  await page.getByRole("button", { name: "Add", exact: true }).click();

  const link = page.getByText("/console/invitation#");
  const row = page.getByRole("row", { name: email });
  await expect(row).toContainText(/viewer.*finance, legal.*invited/);
  const first = await link.innerText();
  await checkAppearance(page, "members");

  await button(page, `Edit: ${email}`).click();
  await page.getByLabel("Groups").fill("finance");
  agreeToWidening(page);
  await page.getByLabel("Change their role").check();
  await page.getByRole("combobox", { name: "Role" }).selectOption("editor");
  await checkAppearance(page, "members-edit");
  await button(page, "Save").click();
  await expect(row).toContainText(/editor.*financeinvited/);

  await button(page, `New link: ${email}`).click();
  await button(page, "Issue link").click();
  await expect(link).not.toHaveText(first);
  await expect(admin.call("SessionService/GetInvitation", { token: first.split("#")[1] })).rejects.toThrow("expired");

  await button(page, `Remove: ${email}`).click();
  await button(page, "Remove member").click();
  await expect(page.getByText("No members")).toBeVisible();
});

test("M6: a colleague accepts an invitation, changes their password, and signs out and in", async ({
  page,
  server,
  admin,
}) => {
  const { invitation } = await admin.call("MemberService/CreateMember", { email, grants: [{ role: "viewer" }] });
  await page.goto(invitation.url);
  await enterNewPassword(page, "password1234", "Set password");
  await expect(page.getByRole("alert")).toContainText("too easy to guess");
  await checkAppearance(page, "invitation");
  await enterNewPassword(page, "maple drum canyon spoon", "Set password");

  await page.getByRole("link", { name: "Account" }).click();
  await page.getByLabel("Current password").fill("maple drum canyon spoon");
  await checkAppearance(page, "account");
  await enterNewPassword(page, password, "Change password");
  await expect(page.getByText("Your password has been changed")).toBeVisible();

  // Signing out ends the session on the server too.
  const token =
    (await page.context().cookies()).find(({ name }) => name.endsWith(new URL(server.url).port))?.value ?? "";
  expect((await new Caller(server, token).call("AccessService/WhoAmI")).subject).toBe(email);
  await button(page, "Sign out").click();
  const whoAmI = () => new Caller(server, token).call("AccessService/WhoAmI").catch(() => "rejected");
  await expect.poll(whoAmI).toBe("rejected");

  await page.goto(invitation.url);
  await expect(page.getByRole("alert")).toContainText("already been used");
  await page.getByRole("link", { name: "Go to the sign-in page" }).click();
  await expect(page.getByLabel("Organization")).toHaveValue(admin.tenant);
  await signIn(page, "maple drum canyon spoon");
  await expect(page.getByRole("alert")).toContainText("is wrong");
  await checkAppearance(page, "signin-password");
  await signIn(page, password);
  await expect(page.getByText(`${email} · ${admin.tenant}`)).toBeVisible();
});

test("M9: an admin moves the grants of an address's earlier holder @long", async ({ page, open, admin }) => {
  await admin.call("MemberService/CreateMember", { email });
  // A withdrawn invitation would leave no earlier holder.
  await admin.call("MemberService/UpdateMember", { name: email, deactivated: true, updateMask: "deactivated" });
  await admin.call("MemberService/DeleteMember", { name: email });
  await admin.call("MemberService/CreateMember", { email });

  await open("/access");
  const row = page.getByRole("row", { name: email });
  await expect(row).toContainText("had an earlier holder");

  for (const period of ["holder", "vacancy"]) {
    await button(page, `Manage: ${email}`).click();
    await button(page, "Move earlier grants").click();
    await expect(page.getByLabel("Grants of").locator("option").first()).toContainText(`The ${period} until`);
    await button(page, "Move grants").click();
  }
  await expect(row).not.toContainText("had an earlier holder");
});
