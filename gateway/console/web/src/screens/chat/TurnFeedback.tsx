import { Button, Checkbox, Group, NativeSelect, Radio, Stack, Text, Textarea } from "@mantine/core";
import { AnswerLog } from "@v1/config_pb";
import { FeedbackKind, type Hit, SearchService } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { excessOf } from "../../text/question";
import { Dialog } from "../../ui/Dialog";
import { count, kbOf } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { contributorOf } from "../ask/Feedback";
import { useReviewSettings } from "./LogNotice";
import { recallRating, rememberRating } from "./ratings";
import type { Turn } from "./turn";

const { giveFeedback, listFeedback } = SearchService.method;

/** The limit of the API. */
const maxCommentBytes = 4096;

interface Props {
  /** The knowledge base of a chat that has only one, or "". */
  kb: string;
  turn: Turn;
  /** The first hit that the answer cites. */
  cited?: Hit;
}

/** Returns the knowledge base whose editors may learn of the question, or "" if it may concern none of them. */
function recipientOf({ kb, turn: { hits, searched = [] }, cited }: Props): string {
  const fallback = searched.find(({ contributed }) => contributed || searched.length === 1)?.knowledgeBase;
  return kbOf(cited?.document ?? "") || kb || contributorOf(hits, searched) || kbOf(fallback ?? "");
}

/** Returns the knowledge bases that a question has reached. */
function askedKbs({ searched = [] }: Turn): string[] {
  return searched.filter(({ errorReason }) => !errorReason).map(({ knowledgeBase }) => kbOf(knowledgeBase));
}

/** A follow-up such as “And for interns?” would tell a reviewer nothing. */
function reportedQuestion({ end, question }: Turn): string {
  return end?.standaloneQuestion || question;
}

/** Rates an answer. A bad rating asks for the reason. */
export function TurnFeedback(props: Props): ReactNode {
  const { turn, cited } = props;
  const recipient = recipientOf(props);
  const give = useCallMutation(giveFeedback, listFeedback);
  const [asksReason, setAsksReason] = useState(false);
  const [given, setGiven] = useState(() => recallRating(turn));
  if (!recipient && askedKbs(turn).length === 0) return null;

  const isHelpful = given === FeedbackKind.RIGHT;
  const isUnhelpful = given !== undefined && !isHelpful;

  function send(knowledgeBase: string, { kind, comment, shares }: Reason): void {
    const place = cited?.document ? { document: cited.document, chunk: cited.chunk } : {};
    const query = kind === FeedbackKind.RIGHT ? turn.question : reportedQuestion(turn);
    const feedback = { ...place, query, kind, comment };
    const onSuccess = (): void => {
      setGiven(kind);
      rememberRating(turn, kind);
      setAsksReason(false);
    };

    // A saved answer is shared without a copy, so that deleting the conversation takes it back.
    const { saved, answerToken } = turn;
    const sharing = shares ? { shareAnswer: saved, shareAnswerToken: !saved } : {};
    give.mutate({ knowledgeBase, feedback, answerToken, ...sharing }, { onSuccess });
  }

  function close(): void {
    give.reset();
    setAsksReason(false);
  }

  return (
    <Group gap={4}>
      {recipient && (
        <Choice
          label="Helpful"
          pressed={isHelpful}
          onChoose={() => give.isPending || send(recipient, { kind: FeedbackKind.RIGHT, comment: "", shares: false })}
        />
      )}
      <Choice label="Not helpful" pressed={isUnhelpful} onChoose={() => setAsksReason(true)} />
      {asksReason ? (
        <ReasonDialog recipient={recipient} turn={turn} change={give} onSend={send} onClose={close} />
      ) : (
        <ErrorAlert error={give.error} />
      )}
    </Group>
  );
}

/** A button that does nothing once it is pressed, so that a second click sends no duplicate. */
function Choice({ label, pressed, onChoose }: { label: string; pressed: boolean; onChoose(): void }): ReactNode {
  return (
    <Button
      size="xs"
      variant={pressed ? "filled" : "default"}
      aria-pressed={pressed}
      onClick={pressed ? undefined : onChoose}
    >
      {label}
    </Button>
  );
}

interface Reason {
  kind: FeedbackKind;
  comment: string;
  /** The user consents to showing the answer. */
  shares: boolean;
}

interface DialogProps {
  /** Without one, the user chooses whose editors learn of the question. */
  recipient: string;
  turn: Turn;
  change: { isPending: boolean; error: unknown };
  onSend(kb: string, reason: Reason): void;
  onClose(): void;
}

function sharingNote({ hits, saved }: Turn): string {
  const sentences = ["Only editors who may read all of its sources see it."];
  if (hits.some(({ attachment }) => attachment)) {
    sentences.push("They get the names of your attachments and what the answer says of them, but not the files.");
  }
  if (saved) sentences.push("Deleting the conversation takes it back.");
  return sentences.join(" ");
}

function ReasonDialog({ recipient, turn, change, onSend, onClose }: DialogProps): ReactNode {
  const [kb, setKb] = useState(recipient);
  const [kind, setKind] = useState("");
  const [comment, setComment] = useState("");
  const [shares, setShares] = useState(false);
  const excess = excessOf(comment.trim(), maxCommentBytes);
  const isLogAnonymous = useReviewSettings()?.answerLog === AnswerLog.ANONYMOUS;

  return (
    <Dialog
      title="What was the problem?"
      action="Send feedback"
      disabled={!kb || !kind || excess > 0}
      change={change}
      onClose={onClose}
      onSubmit={() => onSend(kb, { kind: Number(kind), comment: comment.trim(), shares })}
    >
      <Radio.Group label="Reason" value={kind} onChange={setKind}>
        <Stack gap="xs" mt={4}>
          <Radio value={String(FeedbackKind.WRONG)} label="The answer is wrong or out of date" data-autofocus />
          <Radio value={String(FeedbackKind.MISSING)} label="The answer is missing or incomplete" />
        </Stack>
      </Radio.Group>
      {!recipient && (
        <NativeSelect
          label="Where should the answer be?"
          required
          data={[{ value: "", label: "Choose a knowledge base" }, ...askedKbs(turn)]}
          value={kb}
          onChange={(event) => setKb(event.target.value)}
        />
      )}
      <Textarea
        label="Details"
        description="Optional. What did you expect?"
        rows={3}
        dir="auto"
        value={comment}
        error={excess > 0 && `This text is ${count(excess, "character")} too long.`}
        onChange={(event) => setComment(event.target.value)}
      />
      {(turn.saved || turn.answerToken) && (
        <Checkbox
          label="Share this answer"
          description={sharingNote(turn)}
          checked={shares}
          onChange={(event) => setShares(event.target.checked)}
        />
      )}
      <Text size="sm" c="dimmed" className="written">
        The editors of {kb ? `“${kb}”` : "that knowledge base"} see this feedback, your question and who you are.
        {reportedQuestion(turn) !== turn.question && ` They get the question as “${reportedQuestion(turn)}”`}
        {isLogAnonymous && " They can also find its answer in the anonymous log."}
      </Text>
    </Dialog>
  );
}
