// Tests over a real server, which deploy/e2e starts, by a way to it that fails when it is told to.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import {
  AddFailed,
  Granary,
  InvalidArgument,
  NotFound,
  ProcessingFailed,
  Unauthenticated,
  Unavailable,
} from "granary-client";
import { ConnectorService, DocumentState, TenantService } from "granary-client/v1";
import { filesOf as filesOnDisk, stableId } from "../dist/files.js";
import { escapePath, hidden, noText } from "../dist/names.js";
import { filesOf } from "../dist/no-files.js";

const server = process.env.GRANARY_WIRE;
const granary = new Granary({ server });

/** "cut" ends all connections, "swallow" the next one that is answered, before the answer gets through. */
const fail = (how) => fetch(`${process.env.GRANARY_WIRE_CONTROL}/${how}`, { method: "POST" });

let folder;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "granary-"));
});
afterEach(() => rm(folder, { recursive: true }));

test("documents are called as the command line calls them", async () => {
  const names = JSON.parse(await readFile(process.env.GRANARY_NAMES, "utf8"));
  for (const [name, id] of Object.entries(names.ids)) assert.equal(stableId(name), id);
  for (const [path, escaped] of Object.entries(names.paths)) assert.equal(escapePath(path), escaped);
  assert.deepEqual([...noText].sort(), names.unsupported);
  assert.deepEqual([...names.system, ...names.ordinary].filter(hidden), names.system);
  // macOS refuses names that are not UTF-8.
  for (const { hex, name, escaped } of process.platform === "linux" ? names.files : []) {
    await writeFile(Buffer.concat([Buffer.from(`${folder}/`), Buffer.from(hex, "hex")]), "text");
    const found = (await filesOnDisk(folder)).find((file) => file.name === name);
    assert.ok(found.origin.endsWith(`/${escaped}`), found.origin);
    assert.equal(await (await found.content()).text(), "text");
  }
});

test("small files share a call (P18)", async (t) => {
  const kb = await granary.createKb("js-small-files");
  for (let n = 0; n < 12; n++) await writeFile(join(folder, `${n}.txt`), `Note ${n}.`);
  await writeFile(join(folder, "large.txt"), "word".padEnd(300_000));

  const alone = t.mock.method(kb, "addOne");
  const added = await kb.add(folder, { metadata: { team: "ops" } });
  assert.deepEqual(
    alone.mock.calls.map((call) => call.arguments[0].name),
    ["large.txt"],
  );
  assert.equal(added.filter((one) => one.source === join(folder, one.document.displayName)).length, 13);

  const again = await kb.add(folder);
  assert.equal(again.filter((one) => one.duplicate && one.document.metadata.team === "ops").length, 13);
});

test("an access rule hides a document", async () => {
  const kb = await granary.createKb("js-rules");
  await kb.add(new Blob(["The salary bands."]), { id: "pay", allow: ["group:ops"], deny: ["user:u42"], wait: true });
  const hits = async (user) => (await kb.search("salary", { asUser: { user, groups: ["ops"] } })).hits.length;
  assert.deepEqual([await hits("u17"), await hits("u42")], [1, 0]);
  assert.deepEqual((await kb.explainAccess("pay", "u42", ["ops"])).deniedBy, ["user:u42"]);
  await kb.setAccess("pay", {});
  assert.equal(await hits("u42"), 1);
});

test("lists, facets, suggestions and own chunks work (L5)", async () => {
  const kb = await granary.createKb("js-facets");
  const chunks = [{ text: "Book trains.", headings: ["Transport"], page: 2 }, "Keep receipts."];
  await kb.addChunks(chunks, { id: "travel", wait: true, metadata: { tags: ["ops", 2n ** 63n - 1n] } });
  await kb.add(new Blob(["Deploy on trains."]), { id: "deploy", wait: true, metadata: { tags: ["devops"] } });
  const [hit] = await kb.search("trains", { filter: 'metadata.tags = "ops"' });
  assert.deepEqual([hit.text, hit.page, hit.metadata.tags], ["Book trains.", 2, '["ops",9223372036854775807]']);
  assert.equal((await kb.suggest("trans"))[0].text, "Transport");
  assert.equal((await kb.facets(["metadata.tags"], { valuePrefix: "d" })).facets[0].values[0].value, "devops");
  assert.equal((await kb.documents({ orderBy: "name" }).next()).value.displayName, "deploy");
});

test("a results page is sorted and counted (L7)", async () => {
  const kb = await granary.createKb("js-results");
  const brands = { 30: "Norvik", 10: "Norvik", 20: "Tindra" };
  for (const [price, brand] of Object.entries(brands)) {
    await kb.add(new Blob(["A kettle."]), { id: `p${price}`, wait: true, metadata: { brand, price: Number(price) } });
  }

  const facets = [{ field: "metadata.brand", selected: ["Norvik"] }, "metadata.price"];
  const page = await kb.search("", { sort: "metadata.price", facets, offset: 1 });
  assert.deepEqual([page.total.count, page.hits.length, page.hits[0].metadata.price], [2, 1, "30"]);
  assert.deepEqual([page.facets[0].values[1].count, page.facets[1].min, page.facets[1].max], [1, "10", "30"]);

  const { hits } = await kb.search("", { sort: "metadata.price", fields: ["metadata.price"] });
  assert.deepEqual([hits[0].text, hits[0].metadata], ["", { price: "10" }]);
});

test("records are upserted with their own vectors (N5)", async () => {
  const kb = await granary.createKb("js-records", { model: "external:m/2" });
  const metadata = Object.fromEntries(Array.from({ length: 60 }, (_, n) => [`k${n}`, n]));
  const bad = Array.from({ length: 1001 }, (_, id) => ({ id, text: "x", vector: [Number.NaN, 1], metadata }));
  const results = await kb.upsert([...bad, { id: "a", text: "Rye.", vector: [1, 0], metadata: { old: true } }]);
  assert.deepEqual([results[1000].reason, results[1001].reason], ["VECTOR_INVALID", ""]);
  assert.equal((await kb.updateMetadata({ a: { tons: 8, old: null }, gone: {} })).gone.reason, "DOCUMENT_NOT_FOUND");
  assert.deepEqual((await kb.document("a")).metadata, { tons: "8" });
  await kb.addChunks([{ text: "Oats.", vector: [0, 1] }], { id: "b", wait: true });
  assert.equal((await kb.search("grain", { vector: [0, 1] })).hits[0].text, "Oats.");
});

test("metadata can be nested, and ids can be a list (N5)", async () => {
  const kb = await granary.createKb("js-nested");
  const metadata = { by: { name: "Ann", age: 3 }, parts: [{ n: 1 }], note: null };
  await kb.upsert([5, 6, 7].map((id) => ({ id, text: "Rye.", metadata })));
  await kb.updateMetadata({ 7: { by: { age: null } } });
  assert.deepEqual((await kb.document("7")).metadata, { "by.name": "Ann", parts: '[{"n":1}]' });

  await kb.remove(["5", 6]);
  const left = [];
  for await (const document of kb.documents()) {
    if (document.state !== DocumentState.DELETING) {
      left.push(document.displayName);
    }
  }
  assert.deepEqual(left, ["7"]);
});

test("a folder is added, found and cited", async () => {
  const kb = await granary.createKb("js-folder");
  await writeFile(join(folder, "keys.md"), "# Signing keys\n\n## Rotation\n\nRun the rotate command on any node.\n");
  await writeFile(join(folder, "empty.txt"), "");
  await writeFile(join(folder, "photo.png"), "x");
  await writeFile(join(folder, "large.txt"), " ".repeat(5 << 20)); // more than one message takes
  const added = await kb.add(folder, { wait: true, metadata: { team: "search", year: 2027, final: true } });
  assert.deepEqual(added.map((one) => one.document.displayName).sort(), ["empty.txt", "keys.md", "large.txt"]);
  const keys = added.find((one) => one.document.displayName === "keys.md").document;
  assert.equal(keys.state, DocumentState.READY);
  const filter = "metadata.year >= 2027 AND metadata.final = true";
  const answer = await kb.search("how are keys rotated?", { filter, topN: 1 });
  assert.deepEqual(
    [...answer].map((hit) => hit.citation),
    ["keys.md › Signing keys › Rotation"],
  );
  assert.match(await kb.text(answer.hits[0].document), /rotate command/);
  assert.match(await kb.markdown(answer.hits[0].document), /^## Rotation$/m);

  assert.ok((await kb.add(folder, { wait: true })).every((one) => one.duplicate));
  await writeFile(join(folder, "keys.md"), "# Keys\n\nThey are brass.\n");
  const [changed] = await kb.add(join(folder, "keys.md"), { wait: true });
  assert.deepEqual([changed.document.name, changed.document.version], [keys.name, 2n]);
  for await (const document of kb.documents()) await kb.remove(document.name);
  assert.equal((await kb.search("keys")).hits.length, 0);
});

test("C5: a bigint keeps its digits", async () => {
  const kb = await granary.createKb("js-integers");
  const owners = { mine: 1234567890123456789n, theirs: 1234567890123456700n, highest: 2n ** 64n - 1n, small: 7n };
  for (const [name, owner] of Object.entries(owners)) {
    await kb.add(new Blob([`contract ${name}`]), { name, wait: true, metadata: { owner } });
  }
  for (const [name, owner] of Object.entries(owners)) {
    const { hits } = await kb.search("contract", { filter: `metadata.owner = ${owner}` });
    assert.deepEqual(
      hits.map((hit) => [hit.displayName, BigInt(hit.metadata.owner), hit.typedMetadata.owner.value.case]),
      [[name, owner, "number"]],
    );
  }
});

test("L5: several knowledge bases are searched in pages, and hits are JSON", async () => {
  const date = new Date("2024-03-14T00:00:00Z");
  for (const id of ["js-left", "js-right"]) {
    const added = await (await granary.createKb(id)).add(new Blob(["The pump leaks."]), { id, date, wait: true });
    assert.equal(JSON.parse(JSON.stringify(added))[0].document.version, 1);
  }
  const kbs = { "js-left": 1, "js-right": 2, "js-missing": 1 };
  const byFields = await granary.search(kbs, "pump", { groupBy: "product", popularityField: "sales" });
  assert.match(byFields.message, /"product".*"sales"/);
  const first = await granary.search(kbs, "pump", { pageSize: 1, recencyWeight: 0.5 });
  const second = await granary.search(kbs, "pump", { pageSize: 1, pageToken: first.nextPageToken });
  const hits = JSON.parse(JSON.stringify([...first, ...second]));
  assert.deepEqual(
    hits.map((hit) => [hit.citation, hit.version, hit.documentTime]),
    ["js-right", "js-left"].map((name) => [name, 1, date.toISOString()]),
  );
  assert.ok(hits[0].parts.recency < 1);
  assert.equal(JSON.parse(JSON.stringify(first)).knowledgeBases[2].errorReason, "KNOWLEDGE_BASE_NOT_FOUND");
});

test("errors say what went wrong", async () => {
  await assert.rejects(granary.kb("nope").search("x"), (error) => {
    assert.ok(error instanceof NotFound && !(error instanceof InvalidArgument));
    assert.deepEqual([error.reason, error.metadata], ["KNOWLEDGE_BASE_NOT_FOUND", { knowledge_base: "nope" }]);
    return true;
  });
  const kb = await granary.createKb("js-errors");
  await assert.rejects(kb.search("x", { topN: 1000 }), (error) => "retrieval.top_n" in error.fields);
  await assert.rejects(new Granary({ server, token: "wrong" }).kb("js-errors").search("x"), Unauthenticated);
  const gone = createServer().listen(0, "127.0.0.1");
  await once(gone, "listening");
  const { port } = gone.address();
  await new Promise((resolve) => gone.close(resolve));
  await assert.rejects(new Granary({ server: `http://127.0.0.1:${port}` }).kb("js-errors").search("x"), Unavailable);
  assert.throws(() => filesOf("docs"), /only in Node.js/); // in browsers
});

test("one broken document does not stop the others", async () => {
  const kb = await granary.createKb("js-broken");
  await writeFile(join(folder, "good.md"), "Good.");
  await writeFile(join(folder, "broken.docx"), "PK\x03\x04 and nothing behind it");
  await assert.rejects(kb.add(folder, { wait: true }), (error) => {
    assert.ok(error instanceof AddFailed);
    assert.deepEqual(
      error.added.map((one) => one.document.displayName),
      ["good.md"],
    );
    assert.deepEqual(
      [...error.failures.keys()].map((path) => path.slice(-11)),
      ["broken.docx"],
    );
    return true;
  });
  await assert.rejects(kb.add(join(folder, "broken.docx"), { wait: true }), ProcessingFailed);
});

test("K6: connectors are checked and run", async () => {
  const kb = await granary.createKb("js-connected");
  const settings = { url: server }; // a private address, which the server refuses
  await assert.rejects(kb.createConnector("files", "webdav", settings), { reason: "CONNECTOR_ADDRESS_WRONG" });
  await granary
    .service(ConnectorService)
    .createConnector({ parent: kb.id, connectorId: "files", connector: { type: "webdav", settings }, skipCheck: true });
  assert.equal((await kb.runConnector("files")).error.reason, "CONNECTOR_ADDRESS_WRONG");
});

test("a lost answer is asked for again, and the change made once", async () => {
  await granary.service(TenantService).getUsage({});
  await fail("swallow");
  await granary.createKb("js-once"); // a second one would be KNOWLEDGE_BASE_EXISTS
});

test("a watch goes on without gaps", async () => {
  const kb = await granary.createKb("js-watched");
  const revisions = [];
  for await (const event of kb.watch({ fromStart: true })) {
    revisions.push(event.revision);
    if (revisions.length === 4) break;
    await fail("cut");
    await kb.add(new Blob([`Text ${revisions.length}.`]), { name: "text.txt" });
  }
  assert.deepEqual(revisions, [1n, 2n, 3n, 4n]);
});
