import { Alert, Button, Stack, Text } from "@mantine/core";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { QualityService, type ReviewItem, ReviewState } from "@v1/quality_pb";
import type { Feedback } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation, useCallQuery } from "../../../api/calls";
import { CallDialog } from "../../../ui/CallDialog";
import { useDialog } from "../../../ui/forms";
import { Section } from "../../../ui/Page";
import { ErrorAlert, QueryResult } from "../../../ui/QueryResult";
import { RelativeTime } from "../../../ui/RelativeTime";
import { documentPath, useUrlParams } from "../../../ui/urlParams";
import { Row, Rows, TextLink } from "../parts";
import { Check } from "./Check";
import { Diagnosis } from "./Diagnosis";
import { FeedbackBadge, hasGap, ItemFacts, titleOf } from "./ItemFacts";
import { Repairs } from "./Repairs";
import { useTrial } from "./trial";

const { getReviewItem, updateReviewItem, listReviewItems, deleteUnansweredQuestions } = QualityService.method;

/** The page on which one question is understood, repaired, asked again and resolved. */
export function Item({ kb, base, id }: { kb: string; base: KnowledgeBase; id: string }): ReactNode {
  // It is not kept, because the user can take a shared answer back.
  const read = useCallQuery(getReviewItem, { knowledgeBase: kb, id }, { gcTime: 0 });
  const trial = useTrial(kb);
  const standIn = useTrial(kb); // for an answer that was neither shared nor logged
  const before = read.data?.answer ?? (standIn.turn?.end && standIn.answer);
  const [changed, setChanged] = useState<string[]>([]);

  function noteChange(document: string): void {
    setChanged((names) => [...new Set([...names, document])]);
    trial.clear();
  }

  return (
    <QueryResult of={read}>
      {({ item, answer, restricted }) =>
        item && (
          <Stack gap="xl">
            <Section title={titleOf(item)} about={<ItemFacts item={item} />} actions={<Actions kb={kb} item={item} />}>
              {item.state === ReviewState.DISMISSED && (
                <Alert color="gray">This question is dismissed. It reopens if it goes wrong again.</Alert>
              )}
              {item.confidential && hasGap(item) && (
                <Alert color="gray">
                  This question was put to several knowledge bases, and matched none. Each lists it, only for tenant
                  admins. Dismiss it where it does not belong.
                </Alert>
              )}
              {item.feedback.length > 0 && <Reports feedback={item.feedback} />}
              <Diagnosis item={item} recorded={answer} standIn={standIn} />
            </Section>
            <Repairs kb={kb} base={base} item={item} answer={before ?? trial.answer} onChange={noteChange} />
            <Check kb={kb} item={item} before={before} trial={trial} changed={changed} mayRunTests={!restricted} />
          </Stack>
        )
      }
    </QueryResult>
  );
}

function Actions({ kb, item }: { kb: string; item: ReviewItem }): ReactNode {
  const { id, state, question } = item;
  const [, change] = useUrlParams();
  const { dialog, open } = useDialog();
  const update = useCallMutation(updateReviewItem, getReviewItem);
  const isClosed = state === ReviewState.RESOLVED || state === ReviewState.DISMISSED;
  const toggle = (): void =>
    update.mutate({ knowledgeBase: kb, id, state: isClosed ? ReviewState.OPEN : ReviewState.DISMISSED });

  return (
    <>
      <Button variant="default" onClick={() => change({ item: "" })}>
        Back to the inbox
      </Button>
      {(isClosed || state === ReviewState.OPEN) && (
        <Button variant="default" onClick={toggle}>
          {isClosed ? "Reopen" : "Dismiss"}
        </Button>
      )}
      {state === ReviewState.DISMISSED && hasGap(item) && (
        <Button variant="default" onClick={() => open("delete")}>
          Delete
        </Button>
      )}
      <ErrorAlert error={update.error} />
      {dialog === "delete" && (
        <CallDialog
          title="Delete this question?"
          says="It is removed from the unanswered questions and the top queries. Feedback and logged answers stay."
          action="Delete"
          danger
          method={deleteUnansweredQuestions}
          outdates={listReviewItems}
          request={() => ({ knowledgeBase: kb, queries: [question] })}
          onDone={() => change({ item: "" }, { replace: true })}
        />
      )}
    </>
  );
}

function Reports({ feedback }: { feedback: Feedback[] }): ReactNode {
  const about = ({ principal, createTime, document, chunk }: Feedback): ReactNode => (
    <>
      {principal} · <RelativeTime time={createTime} />
      {document && " · on "}
      {document && (
        <TextLink to={documentPath(document, { chunk })}>this {chunk === undefined ? "document" : "passage"}</TextLink>
      )}
    </>
  );
  return (
    <Rows>
      {feedback.map((each) => (
        <Row key={each.id} about={about(each)} aside={<FeedbackBadge feedback={each} />}>
          <Text>{each.comment || "No comment"}</Text>
        </Row>
      ))}
    </Rows>
  );
}
