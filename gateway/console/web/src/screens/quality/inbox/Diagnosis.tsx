import { Button, Paper, Stack, Text } from "@mantine/core";
import { AnswerOutcome } from "@v1/ask_pb";
import type { ReviewedAnswer, ReviewItem } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { useCaller } from "../../../api/caller";
import { ErrorAlert } from "../../../ui/QueryResult";
import { Answer, citedPassages, Passages, type ShownAnswer } from "./Answer";
import type { Trial } from "./trial";

interface Props {
  item: ReviewItem;
  recorded?: ReviewedAnswer;
  standIn: Trial;
}

/** Shows the user's answer with what the LLM read. Without it, the reviewer can put the same question. */
export function Diagnosis({ item, recorded, standIn }: Props): ReactNode {
  const answer = recorded ?? (standIn.turn?.end && standIn.answer);
  return (
    <Paper p="md">
      <Stack gap="xs" aria-live="polite">
        {answer ? (
          <>
            <Text fw={600}>{headingOf(recorded)}</Text>
            <Answer answer={answer} quotes />
            <Text size="sm" c="dimmed">
              {explain(answer)}
            </Text>
            <Passages answer={answer} />
          </>
        ) : (
          <NotRecorded item={item} standIn={standIn} />
        )}
      </Stack>
    </Paper>
  );
}

function headingOf(recorded?: ReviewedAnswer): string {
  if (!recorded) return "The answer that you got, which may differ from the user's";
  return recorded.feedbackId ? "The answer that the user shared" : "A logged answer to this question";
}

function whyNotRecorded({ feedbackCount, unansweredCount, partialAnswerCount }: ReviewItem): string {
  if (feedbackCount === 0 && partialAnswerCount > unansweredCount)
    return "The answer left a part open. Either no document covers that part, or the search missed the passage.";
  if (feedbackCount === 0 && unansweredCount > 0)
    return "No answer was found. Either no document covers the topic, or the search missed the passage.";
  return "The answer is not available. It was not shared, was deleted, or used a document that you may not read.";
}

function NotRecorded({ item, standIn: { turn, ask } }: Props): ReactNode {
  const hasLlm = useCaller()?.answersConfigured;
  return (
    <>
      <Text>{whyNotRecorded(item)}</Text>
      {item.question && hasLlm && (
        <Button size="xs" w="fit-content" loading={turn?.streaming} onClick={() => ask(item.question)}>
          Ask it yourself to see why
        </Button>
      )}
      <ErrorAlert error={turn?.error} />
    </>
  );
}

/** Says what the outcome tells about the cause. */
function explain(answer: ShownAnswer): string {
  if (citedPassages(answer).some(({ document }) => answer.changedDocuments?.includes(document))) {
    return "A cited document has changed since, so the answer may be different today.";
  }
  if (answer.outcome === AnswerOutcome.NOT_FOUND) {
    return "The LLM reads only what the search finds. Either no document covers the topic, or the search missed the passage. To tell which, look for the passage below.";
  }
  if (answer.outcome === AnswerOutcome.UNCITED) {
    return "The LLM cited no passage, so it may have made this up.";
  }
  if (citedPassages(answer).some(({ verified }) => verified)) {
    return "The LLM prefers a verified answer to other documents. If the cited one has the same mistake, edit it.";
  }
  return "The LLM answers from the passages that the search finds. If a cited one has the same mistake, replace its file.";
}
