import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { Granary } from "granary-client";
import { AccessRuleService, AccessService } from "granary-client/v1";

test("M10, M7: an editor does not publish a copied tree, and its refused file fails alone", async (t) => {
  const home = await realpath(await mkdtemp(join(tmpdir(), "moves")));
  t.after(() => rm(home, { recursive: true }));
  for (const name of ["board/pay.md", "open/leave.md", "open/travel.md"]) {
    await mkdir(dirname(join(home, "one", name)), { recursive: true });
    await writeFile(join(home, "one", name), `The text of ${name}.`);
  }

  const admin = new Granary();
  t.after(() => admin.deleteKb("moves"));
  await (await admin.createKb("moves")).add(join(home, "one"));
  await admin.service(AccessRuleService).setFolderAccess({
    knowledgeBase: "moves",
    folder: join(home, "one/board"),
    change: { case: "access", value: { allow: [{ principals: ["user:ann"] }] } },
  });
  const { secret } = await admin.service(AccessService).createApiKey({ grants: [{ role: "editor" }] });

  await cp(join(home, "one"), join(home, "two"), { recursive: true });
  const adding = new Granary({ token: secret }).kb("moves").add(join(home, "two"), { concurrency: 1 });
  await assert.rejects(adding, ({ added, failures }) => {
    assert.deepEqual([...failures.keys()], [join(home, "two/board/pay.md")]);
    return added.length === 2;
  });
});
