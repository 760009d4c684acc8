// O5: behind a proxy that rejects requests above 128 KiB, which deploy/e2e starts.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { Granary } from "granary-client";

const open = () => new Granary({ server: process.env.GRANARY_LIMITED }).createKb("limited", { existOk: true });

/** Returns a large text that costs little to index. */
function padded(number, kilobytes) {
  return `${Array.from({ length: kilobytes / 10 }, (_, line) => `Line ${number}.${line}`.padEnd(10_000)).join("")}.`;
}

test("a document is sent in smaller parts", async () => {
  const text = padded(0, 300);
  const [added] = await (await open()).add(new Blob([text]), { name: "large.txt" });
  assert.equal(added.document.sha256, createHash("sha256").update(text).digest("hex"));
});

test("records are sent in smaller batches, in order", async () => {
  const records = Array.from({ length: 9 }, (_, i) => ({ id: i === 2 ? "" : `r${i}`, text: padded(i, 30) }));
  const results = await (await open()).upsert(records);
  assert.deepEqual(
    results.map((result) => result.reason !== ""),
    records.map((record) => record.id === ""),
  );
});

test("what cannot be split names the proxy", async () => {
  const upsert = (await open()).upsert([{ id: "huge", text: padded(0, 300) }]);
  await assert.rejects(upsert, { name: "InvalidArgument", reason: "PROXY_BODY_LIMIT", message: /proxy/ });
});
