import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { Page } from "@playwright/test";
import { Caller, checkAppearance, expect, root, Server, test } from "./harness";
import { agreeToWidening, button, confirm, rows, shareWith, showAdvanced } from "./harness/controls";

interface TypedRule {
  name: string;
  id?: string;
  allow?: string[][];
  deny?: string[];
  /** The server may refuse it. */
  ambiguous?: boolean;
  long?: boolean;
}

/** The rules of the conformance test in deploy/e2e. Each admits the first user and excludes the second. */
const allRules: TypedRule[] = JSON.parse(readFileSync(join(root, "deploy/e2e/testdata/access_rules.json"), "utf8"));
const rules = allRules.filter(({ long }) => !long || process.env.GRANARY_TEST_LONG === "1");
rules.push({ name: "allow a list as it is shown", allow: [["user:bob", "user:u1@example.com"]] });
rules.push({ name: "allow with exceptions", allow: [["group:employees, except user:bob, group:temps"]] });

const admitted = { user: "u1@example.com", groups: ["employees", "hr"] };
const excluded = { user: "u2@example.com", groups: ["employees", "temps"] };

async function createKb(admin: Caller, documents: Record<string, string> = {}): Promise<void> {
  await admin.kb("hr", documents);
  const rule = { id: "hr-only", allow: [{ principals: ["group:hr"] }] };
  await admin.call("AccessRuleService/SetAccessRule", { knowledgeBase: "hr", rule });
}

async function finds(admin: Caller, asUser: object): Promise<boolean> {
  return Boolean(
    (await admin.call("SearchService/Search", { knowledgeBase: "hr", query: "text", asUser })).hits?.length,
  );
}

/** Types each rule into the dialog that a button opens, and checks who finds the document. */
async function checkRules(page: Page, admin: Caller, opener: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const { name, id = "", allow = [], deny = [], ambiguous } of rules) {
    await page.reload();
    await button(page, opener).click();
    if (opener === "Change access") {
      await showAdvanced(page);
    }
    await dialog.getByLabel("Allow").fill(allow.map((list) => list.join(", ")).join("\nand one of: "));
    await dialog.getByLabel("Deny").fill(deny.join(", "));
    await dialog.getByLabel("Named rule").fill(id);

    await button(dialog, "Save").click();
    await expect(dialog.filter({ hasNot: page.getByRole("alert") })).toBeHidden();
    if (await dialog.isHidden()) {
      expect.soft([await finds(admin, admitted), await finds(admin, excluded)], name).toEqual([true, false]);
    } else {
      expect.soft(ambiguous, `${name} is refused`).toBe(true);
      await expect(dialog.getByRole("alert")).toBeVisible();
      await button(dialog, "Cancel").click();
    }
    await expect(dialog).toBeHidden();
  }
}

test("M7: a document's rule applies as it is typed", async ({ page, open, admin }) => {
  await createKb(admin, { "pay.md": "Some text." });
  // Saving an id that looks like a list must not give access to its parts.
  const access = { allow: [{ principals: ["group:a, group:temps"] }] };
  const document = { name: "knowledgeBases/hr/documents/pay.md", access };
  await admin.call("DocumentService/UpdateDocument", { document, updateMask: "access" });

  agreeToWidening(page);
  await open("/kbs/hr/documents/pay.md?tab=details");
  await button(page, "Change access").click();
  await confirm(page, "Save");
  expect(await finds(admin, excluded)).toBe(false);

  await checkRules(page, admin, "Change access");
});

test("M7: a website's rule applies as it is typed, and stays until it is removed @long", async ({ page, open }) => {
  const site = createServer(({ url }, response) => {
    response.writeHead(url === "/" ? 200 : 404, { "Content-Type": "text/html" }).end("<p>The text of a page.</p>");
  }).listen(0, "127.0.0.1");
  await once(site, "listening");
  const server = new Server({}, ["--allow-loopback"]);

  try {
    const admin = (await server.start()).caller("team");
    await createKb(admin);
    agreeToWidening(page);
    await open("/kbs/hr/sources?dialog=new", { tenant: admin });
    await page.getByRole("textbox", { name: "ID" }).fill("intranet");
    await page.getByRole("textbox", { name: "URL" }).fill(`http://127.0.0.1:${(site.address() as AddressInfo).port}/`);
    await page.getByLabel("Allow").fill("group:board, group:hr");
    await checkAppearance(page, "sources-rule");
    await confirm(page, "Add connector");
    await expect(rows(page, "Connectors")).toContainText("for group:board, group:hr");
    await expect.poll(() => finds(admin, admitted)).toBe(true);

    await button(page, "Edit: intranet").click();
    await confirm(page, "Save");
    expect(await finds(admin, excluded)).toBe(false);

    await button(page, "Edit: intranet").click();
    await page.getByLabel("Allow").clear();
    await confirm(page, "Save");
    expect(await finds(admin, excluded)).toBe(true);

    await checkRules(page, admin, "Edit: intranet");
  } finally {
    await server.remove();
    site.close();
  }
});

test("M7: changes of a member keep their scope, and show what is inherited or left @long", async ({
  page,
  open,
  admin,
}) => {
  const email = "ada@example.com";
  await admin.kb("hr");
  await admin.call("GroupService/SetGroup", { group: "board", members: [`user:${email}`] });

  agreeToWidening(page);
  await open("/access/members?dialog=add");
  await page.getByLabel("Email address").fill(email);
  await page.getByRole("combobox", { name: "Role" }).selectOption("editor");
  await page.getByLabel("Scope").selectOption("kb");
  await page.getByRole("textbox", { name: "Knowledge base" }).fill("hr");
  await confirm(page, "Add");
  const invitation = page.getByRole("alert");
  await expect(invitation).toContainText("board");
  await checkAppearance(page, "members-inherited");

  for (const role of ["viewer", "admin"]) {
    await button(page, `Edit: ${email}`).click();
    await page.getByLabel("Change their role").check();
    await page.getByRole("combobox", { name: "Role" }).selectOption(role);
    await confirm(page, "Save");
    await expect(rows(page, "Members")).toContainText(`${role} in knowledge base hr`);
  }

  await admin.call("MemberService/UpdateMember", { name: email, grants: [{ role: "admin" }], updateMask: "grants" });
  const link = (await admin.call("MemberService/ResetMemberPassword", { name: email })).invitation;
  const accepted = await admin.call("SessionService/AcceptInvitation", {
    token: link.token,
    password: "barley oats and rye",
  });
  const key = await new Caller(admin.server, accepted.session.token).call("AccessService/CreateApiKey", {
    displayName: "Nightly export",
    grants: [{ role: "viewer", knowledgeBase: "hr" }],
  });

  await button(page, `Remove: ${email}`).click();
  await expect(page.getByRole("list", { name: "Their API keys" })).toContainText("Nightly export");
  await page.getByLabel("Revoke these keys").check();
  await checkAppearance(page, "members-remove");
  await confirm(page, "Remove member");
  await expect(admin.call("AccessService/GetApiKey", { name: key.apiKey.name })).rejects.toThrow("not_found");
});

test("M7: the server's warnings are shown until they are dismissed", async ({ page, open, admin }) => {
  await admin.kb("hr");
  await open("/kbs/hr/settings?dialog=delete&about=payroll");
  await confirm(page, "Delete rule");

  const banner = page.getByRole("status", { name: "Warnings" });
  await expect(banner).toContainText("payroll");
  await checkAppearance(page, "warnings");
  await button(banner, "Dismiss").click();
  await expect(banner).toBeHidden();
});

test("M7: the console asks before it widens access, and edits single principals", async ({ page, open, admin }) => {
  await createKb(admin, { "pay.md": "Some text." });
  const document = { name: "knowledgeBases/hr/documents/pay.md", access: { allow: [{ principals: ["group:hr"] }] } };
  await admin.call("DocumentService/UpdateDocument", { document, updateMask: "access" });

  await open("/kbs/hr/documents/pay.md?tab=details");
  await button(page, "Change access").click();
  await shareWith(page, admitted.user);
  await page.getByLabel(`Access of ${admitted.user}`).selectOption("Blocked");
  await checkAppearance(page, "rule-edit");
  await confirm(page, "Save");
  expect([await finds(admin, admitted), await finds(admin, excluded)]).toEqual([false, false]);

  await page.reload();
  await button(page, "Change access").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Access of everyone else").selectOption("open");
  await button(dialog, "Save").click();
  await expect(dialog.getByRole("alert")).toContainText("would widen access");
  expect(await finds(admin, excluded)).toBe(false);

  agreeToWidening(page);
  await confirm(page, "Save");
  expect(await finds(admin, excluded)).toBe(true);
});
