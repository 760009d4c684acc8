import assert from "node:assert/strict";
import { test } from "node:test";
import { Granary, ResourceExhausted } from "granary-client";
import { ArchiveService } from "granary-client/v1";

const busy = new ResourceExhausted("no memory", { reason: "BUSY", retryAfterMs: 1 });

/** Returns a client whose attempts each read a number of requests, and then yield or throw the other values. */
function scripted(received, ...attempts) {
  async function* respond(input, [reads, ...outcomes]) {
    received.length = 0;
    for await (const request of input) {
      if (received.push(request.part?.value[0]) === reads) {
        break;
      }
    }
    for (const outcome of outcomes) {
      if (outcome instanceof Error) {
        throw outcome;
      }
      yield outcome;
    }
  }
  const stream = async (method, _signal, _timeout, _header, input) => {
    return { method, message: respond(input, attempts.shift()) };
  };
  return new Granary({ transport: { stream } }).service(ArchiveService);
}

test("B6: a refused import is sent again whole", async () => {
  async function* parts() {
    for (const value = new Uint8Array(1); value[0] < 3; value[0]++) {
      yield { part: { case: "data", value } };
    }
  }
  const received = [];
  await scripted(received, [2, busy], [1, busy], [9, {}]).importTenant(parts());
  assert.deepEqual(received, [0, 1, 2]);
});

test("B6: an export is repeated only if it is busy and has not begun", async () => {
  const count = async (...attempts) => {
    const messages = [];
    for await (const message of scripted([], ...attempts).exportTenant({})) {
      messages.push(message);
    }
    return messages.length;
  };
  assert.equal(await count([1, busy], [1, {}, {}]), 2);
  await assert.rejects(count([1, {}, busy]), busy);

  const full = new ResourceExhausted("full", { reason: "STORAGE_LIMIT" });
  await assert.rejects(count([1, full]), full);
});
