import assert from "node:assert/strict";
import { test } from "node:test";
import { Granary } from "granary-client";

test("L2: an option that would be dropped is refused before anything is sent", async () => {
  const send = () => assert.fail("a request was sent");
  const granary = new Granary({ transport: { unary: send, stream: send } });
  const kb = granary.kb("handbook");
  for (const call of [
    () => kb.search("pay", { filters: "metadata.year = 1" }),
    () => kb.search("pay", { asUser: "u17" }),
    () => kb.search("pay", { asUser: { user: "u17", group: "ops" } }),
    () => granary.search(["handbook"], "pay", { as_user: { user: "u17" } }),
    () => kb.ask("pay?", { asGroups: ["ops"] }),
    () => kb.suggest("pa", { user: "u17" }),
    () => kb.facets([], { where: "metadata.year = 1" }),
    () => kb.documents({ asUser: { user: "u17" } }).next(),
    () => kb.add(new Blob(["pay"]), { allowed: ["user:u17"] }),
    () => kb.add(new Blob(["pay"]), { access: { allow: [{ principals: ["everyone"] }], denied: ["user:u17"] } }),
    () => kb.setAccess("pay", { allow: "" }),
    () => kb.setAccess("pay", { users: ["u17"] }),
    () => kb.createConnector("files", "webdav", {}, { excludes: ["hr/"] }),
    () => granary.scopedToken("handbook", { allowedOrigins: ["https://example.com"] }),
  ]) {
    await assert.rejects(call, TypeError, String(call));
  }
});
