import assert from "node:assert/strict";
import { test } from "node:test";
import { Granary } from "granary-client";

test("L2: waitFinal polls until no vectors are interim, unless the model is missing", async () => {
  const states = [{ interimCount: 2n }, { interimCount: 0n }, { interimCount: 1n, waitReason: "MODEL_MISSING" }];
  const unary = async () => ({ message: { knowledgeBase: { generations: [states.shift()] } } });
  const kb = new Granary({ transport: { unary } }).kb("handbook");
  await kb.waitFinal();
  assert.equal(states.length, 1);
  await assert.rejects(kb.waitFinal(), { reason: "MODEL_MISSING" });
});
