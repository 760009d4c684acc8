// The server's LLM writes "It lasts twelve weeks [1]. Enjoy it." to every question.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Granary, NotFound } from "granary-client";
import { AnswerOutcome, SearchMode } from "granary-client/v1";

test("answers cite hits and continue conversations", async () => {
  const granary = new Granary();
  const kb = await granary.createKb("ask-typescript");
  await kb.add(new File(["Parental leave lasts twelve weeks."], "leave.txt"), { wait: true });
  const first = await kb.ask("How long is parental leave?");
  assert.equal(first.text, "It lasts twelve weeks. Enjoy it.");
  assert.deepEqual(
    first.statements.map((statement) => statement.sources.map((hit) => hit.citation)),
    [["leave.txt"], []],
  );
  assert.deepEqual(first.sources, first.hits);
  assert.equal(first.end.outcome, AnswerOutcome.ANSWERED);

  const retrieval = { mode: SearchMode.KEYWORD };
  assert.equal((await kb.ask("And abroad?", { retrieval })).text, "");
  for (const turn of [first, { question: first.question, answer: first.text }]) {
    const stream = kb.askStream("And abroad?", { history: [turn], retrieval });
    for await (const statement of stream) {
      assert.equal(statement.text, "It lasts twelve weeks. ");
      break;
    }
    assert.deepEqual([stream.answer.text, stream.answer.end], ["It lasts twelve weeks. ", undefined]);
  }
  const other = await granary.createKb("research-typescript");
  await other.add(new File(["Parental leave lasts ten weeks."], "leave.txt"), { wait: true });
  const researched = await other.ask("How long is parental leave?", { research: true });
  assert.equal(researched.steps[0].tool, "query");
  assert.deepEqual(researched.statements[0].unsupportedFigures, ["twelve weeks"]);
  await assert.rejects(granary.kb("missing").ask("When?"), NotFound);
  await assert.rejects(kb.ask("When?", { signal: AbortSignal.abort() }));
});

test("L11: a follow-up keeps the attachment", async () => {
  const kb = await new Granary().createKb("attach-typescript");
  const content = new TextEncoder().encode("Parental leave lasts twelve weeks.");
  const first = await kb.ask("How long is it?", { attachments: [{ name: "contract.txt", content }] });
  for (const answer of [first, await kb.ask("And abroad?", { history: [first] })]) {
    assert.equal(answer.sources[0].citation, "contract.txt");
  }

  await kb.add(new File(["Parental leave also applies abroad."], "leave.txt"), { wait: true });
  const restored = JSON.parse(JSON.stringify(first));
  assert.match((await kb.ask("And abroad?", { history: [restored] })).end.message, /contract\.txt/);
});

test("L11: every form of a file is attached with its content", async () => {
  const kb = await new Granary().createKb("attach-forms-typescript");
  const text = "Parental leave lasts twelve weeks.";
  const file = new File([text], "contract.txt");
  const contents = [text, file, await file.arrayBuffer()].map((content) => ({ name: file.name, content }));

  for (const attached of [file, { name: file.name, text }, ...contents]) {
    const [source] = (await kb.ask("How long is it?", { attachments: [attached] })).sources;
    assert.deepEqual([source.citation, source.text], [file.name, text]);
  }
  await assert.rejects(kb.ask("How long is it?", { attachments: ["contract.txt"] }), TypeError);
});

test("K8: a statement has the time of its sentence", async () => {
  const subtitles = [
    "WEBVTT",
    "02:00.000 --> 02:05.000\nNow we come to parental leave.",
    "02:05.000 --> 02:09.000\nIt lasts twelve weeks.",
  ];
  const kb = await new Granary().createKb("times-typescript");
  await kb.add(new File([subtitles.join("\n\n")], "talk.vtt"), { wait: true });

  const [cited, uncited] = (await kb.ask("How long is parental leave?")).statements;
  assert.deepEqual(
    cited.times.map((time) => [time.startSeconds, time.endSeconds]),
    [[125, 129]],
  );
  assert.equal(uncited.times, undefined);
});
