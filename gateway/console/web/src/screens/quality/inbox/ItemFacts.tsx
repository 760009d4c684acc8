import { Badge } from "@mantine/core";
import { AnswerOutcome } from "@v1/ask_pb";
import { type ReviewItem, ReviewState } from "@v1/quality_pb";
import { type Feedback, FeedbackKind } from "@v1/search_pb";
import type { ReactNode } from "react";
import { count } from "../../../ui/format";
import { ratingColour } from "../Ratings";
import { When } from "../When";

const kinds = new Map([
  [FeedbackKind.RIGHT, "Helpful"],
  [FeedbackKind.WRONG, "Wrong"],
  [FeedbackKind.MISSING, "Missing"],
]);

export function titleOf({ question }: ReviewItem): string {
  return question || "Feedback without a question";
}

/** Reports whether a question got no answer, or only a partial one. */
export function hasGap({ unansweredCount, partialAnswerCount }: ReviewItem): boolean {
  return unansweredCount > 0 || partialAnswerCount > 0;
}

/** Says how often a question came up, and when. */
export function ItemFacts({ item }: { item: ReviewItem }): ReactNode {
  const { state, feedbackCount, unansweredCount, partialAnswerCount, openPart, user, lastTime } = item;
  return (
    <>
      {state === ReviewState.LOGGED && `${user || "Anonymous"} · `}
      {feedbackCount > 0 && `${count(feedbackCount, state === ReviewState.HELPFUL ? "rating" : "report")} · `}
      {unansweredCount > 0 && `Unanswered ${count(unansweredCount, "time")} · `}
      {partialAnswerCount > 0 && `Answered in part ${count(partialAnswerCount, "time")} · `}
      {openPart && `Left open: “${openPart}” · `}
      {lastTime && <When time={lastTime} />}
    </>
  );
}

export function FeedbackBadge({ feedback: { kind, rating } }: { feedback: Feedback }): ReactNode {
  return <Badge color={ratingColour(rating)}>{kinds.get(kind) ?? `${rating} of 5`}</Badge>;
}

export function ItemBadge({ item }: { item: ReviewItem }): ReactNode {
  const { feedback, outcome, unansweredCount, partialAnswerCount } = item;
  if (feedback[0]) return <FeedbackBadge feedback={feedback[0]} />;
  if (partialAnswerCount > unansweredCount) return <Badge color="yellow">Partial answer</Badge>;
  if (outcome === AnswerOutcome.ANSWERED) return <Badge color="gray">Answered</Badge>;
  return <Badge color="yellow">{outcome === AnswerOutcome.UNCITED ? "No source" : "No answer"}</Badge>;
}
