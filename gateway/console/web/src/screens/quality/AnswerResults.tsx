import { Alert, Badge, Text } from "@mantine/core";
import type { AnswerScore, TestQuestion, TestResult, TestRun } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { nameOf } from "../../ui/DocumentChoice";
import { count } from "../../ui/format";
import { documentPath } from "../../ui/urlParams";
import { hasFailed, recallAnswer } from "./answerTests";
import { AskLink, Prose, Row, Rows, TextLink } from "./parts";

export function Verdict({ score }: { score?: AnswerScore }): ReactNode {
  return (
    <Badge miw="max-content" color={hasFailed(score) ? "red" : "teal"}>
      {hasFailed(score) ? "Failed" : "Passed"}
    </Badge>
  );
}

interface Props {
  kb: string;
  questions: TestQuestion[];
  run: TestRun;
  other?: TestRun;
}

/** Lists the answers of a run, the failed ones first, each with its reason. */
export function AnswerResults(props: Props): ReactNode {
  const { results } = props.run;
  const failed = results.filter(({ answer }) => hasFailed(answer));
  const passed = results.filter(({ answer }) => !hasFailed(answer));
  const all = count(results.length, "answer");
  return (
    <>
      <Alert color={failed.length > 0 ? "red" : "teal"}>
        <b>{failed.length > 0 ? `${failed.length} of ${all} failed.` : `${passed.length} of ${all} passed.`}</b>
      </Alert>
      <Rows>
        {[...failed, ...passed].map((result) => (
          <Result key={result.questionId} {...props} result={result} />
        ))}
      </Rows>
    </>
  );
}

function Result({ kb, questions, run, other, result }: Props & { result: TestResult }): ReactNode {
  const question = questions.find(({ id }) => id === result.questionId);
  const text = recallAnswer(kb, run.number, result.questionId);

  const was = other?.results.find(({ questionId }) => questionId === result.questionId)?.answer;
  const hasChanged = was && hasFailed(was) !== hasFailed(result.answer);
  const change = hasChanged && `It ${hasFailed(was) ? "failed" : "passed"} in run ${other?.number}.`;

  return (
    <Row
      about={[...reasonsOf(result, question), change].filter(Boolean).join(" ")}
      aside={<Verdict score={result.answer} />}
    >
      {question ? <AskLink kb={kb} query={question.query} /> : <Text size="sm">Deleted question</Text>}
      {text !== undefined && <Prose text={text || "No answer was found in the documents."} />}
      {hasFailed(result.answer) &&
        question?.documents
          .filter(({ deleted }) => !deleted)
          .map((document) => (
            <Text key={document.id} size="sm">
              Expected source:{" "}
              <TextLink to={documentPath(`knowledgeBases/${kb}/documents/${document.id}`)}>{nameOf(document)}</TextLink>
            </Text>
          ))}
    </Row>
  );
}

function reasonsOf({ answer, rank }: TestResult, question?: TestQuestion): (string | false)[] {
  if (!answer || !hasFailed(answer)) return [];

  const phrase = question?.phrase ? `“${question.phrase}”` : "the expected phrase";
  const documents =
    question?.documents.map((document) => `“${nameOf(document)}”`).join(" or ") || "an expected document";

  // An outdated file is found and cited as before, so the search is not to blame.
  const unread =
    answer.documentsCited > 0
      ? "It cites the expected document, so check whether that has changed."
      : "The expected passage was not among those that the LLM read.";
  return [
    answer.phrasesPresent < answer.phrasesExpected && `The answer lacks ${phrase}.`,
    answer.documentsCited < answer.documentsExpected && `The answer does not cite ${documents}.`,
    rank > 0 ? "The LLM had read the expected passage." : unread,
  ];
}
