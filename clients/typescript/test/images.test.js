import assert from "node:assert/strict";
import { test } from "node:test";
import { Granary } from "granary-client";

const document = "knowledgeBases/handbook/documents/manual";

test("K8: a hit has its figure or its page as an image, its boxes and its time", async () => {
  const hit = { document, displayName: "manual", headings: [], version: 2n, start: 5n, end: 9n, page: 3 };
  const hits = [{ ...hit, figure: { id: "i7" } }, hit, { ...hit, page: 0, time: { startSeconds: 3725.5 } }];
  const sent = [];
  const unary = async (_method, _signal, _timeout, _header, request) => {
    sent.push(request);
    return { message: { hits, data: new Uint8Array(4), mediaType: "image/png", boxes: [{ page: 3 }] } };
  };
  const kb = new Granary({ transport: { unary } }).kb("handbook");
  const [figure, text, speech] = await kb.search("pump");

  const blob = (await kb.image(figure, { maxSize: 200 })).blob();
  assert.deepEqual([blob.type, blob.size], ["image/png", 4]);
  await kb.image(text);
  await kb.pageImage("manual", 1);
  assert.deepEqual(await kb.boxes(text), [{ page: 3 }]);
  assert.deepEqual(sent.slice(1), [
    { name: document, version: 2n, figureId: "i7", maxSize: 200 },
    { name: document, version: 2n, page: 3 },
    { name: document, page: 1 },
    { name: document, version: 2n, start: 5n, end: 9n },
  ]);

  await assert.rejects(kb.image(speech), TypeError);
  assert.equal(speech.citation, "manual, at 1:02:05");
});
