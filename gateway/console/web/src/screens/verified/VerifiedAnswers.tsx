import { Badge, Button, Text } from "@mantine/core";
import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import type { ReactNode } from "react";
import { api } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { RowAction } from "../../ui/DataTable";
import { formatDate, idOf } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { Row, Rows } from "../quality/parts";
import { reviewReason } from "./state";
import { VerifiedAnswerForm } from "./VerifiedAnswerForm";

const { deleteDocument, listDocuments } = DocumentService.method;

/** All verified answers of a knowledge base, with the most urgent reviews first. */
export function useVerifiedAnswers(kb: string): UseQueryResult<Document[]> {
  async function listAll({ signal }: { signal: AbortSignal }): Promise<Document[]> {
    const all: Document[] = [];
    const request = { parent: kb, withVerification: true, pageSize: 1000, pageToken: "" };
    do {
      const page = await api(DocumentService).listDocuments(request, { signal });
      all.push(...page.documents);
      request.pageToken = page.nextPageToken;
    } while (request.pageToken);

    return all.reverse().sort((a, b) => (b.verification?.state ?? 0) - (a.verification?.state ?? 0));
  }
  return useQuery({ queryKey: [listDocuments.name, "verified", kb], queryFn: listAll });
}

export function VerifiedAnswers({ kb }: { kb: string }): ReactNode {
  const read = useVerifiedAnswers(kb);
  const { dialog, about, open, close } = useDialog();
  const chosen = read.data?.find(({ name }) => idOf(name) === about);

  return (
    <Section
      title="Verified answers"
      about="Answers that an editor has written. When a question finds one, the LLM reads it first."
      actions={<Button onClick={() => open("verify")}>New verified answer</Button>}
    >
      <QueryResult of={read}>
        {(answers) =>
          answers.length > 0 ? (
            <Rows>
              {answers.map((answer) => (
                <Answer key={answer.name} answer={answer} onOpen={(next) => open(next, idOf(answer.name))} />
              ))}
            </Rows>
          ) : (
            <EmptyState title="No verified answers yet">
              Write one when no document has the answer, or when people ask in other words than the document uses.
            </EmptyState>
          )
        }
      </QueryResult>

      {dialog === "verify" && <VerifiedAnswerForm kb={kb} id={about} onSaved={close} onClose={close} />}
      {dialog === "delete" && chosen && (
        <CallDialog
          title="Delete this verified answer?"
          action="Delete"
          says={`“${chosen.displayName}” is erased. The documents that it is based on stay.`}
          danger
          method={deleteDocument}
          request={() => ({ name: chosen.name })}
          outdates={listDocuments}
        />
      )}
    </Section>
  );
}

function Answer({ answer, onOpen }: { answer: Document; onOpen(dialog: string): void }): ReactNode {
  const { verification } = answer;
  const question = answer.displayName || idOf(answer.name);
  const reason = reviewReason(verification);
  const sources = verification?.sources.flatMap(({ displayName }) => displayName || []).join(", ");
  const facts = [
    `Verified by ${verification?.author} on ${formatDate(verification?.verifyTime)}`,
    `next review ${formatDate(verification?.reviewTime)}`,
    sources && `based on ${sources}`,
  ];
  const actions = (
    <>
      {reason && <Badge color="yellow">needs review</Badge>}
      <RowAction verb="Review" of={question} onClick={() => onOpen("verify")} />
      <RowAction verb="Delete" of={question} onClick={() => onOpen("delete")} />
    </>
  );

  return (
    <Row about={facts.filter(Boolean).join(" · ")} aside={actions}>
      <Text size="sm" fw={600}>
        {question}
      </Text>
      {reason && <Text size="sm">{reason}</Text>}
    </Row>
  );
}
