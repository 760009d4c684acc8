import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Alert, Anchor, Text, Textarea, TextInput } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useRouter } from "wouter";
import { api, invalidate } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { type ChosenDocument, DocumentChoice } from "../../ui/DocumentChoice";
import { idOf } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { QueryResult } from "../../ui/QueryResult";
import { documentPath } from "../../ui/urlParams";
import { downloadSource } from "../document/source";
import { Prose } from "../quality/parts";
import { reviewReason } from "./state";

const dayMillis = 86_400_000;
const defaultReviewDays = 180;

interface Props {
  kb: string;
  /** The answer to review. Without it, the form reviews the one that `question` has, or creates one. */
  id?: string;
  question?: string;
  /** The sources to add to the answer. */
  sources?: ChosenDocument[];
  /** The passage to answer from, which the dialog would cover. */
  passage?: Hit;
  onSaved(document: Document): void;
  onClose(): void;
}

interface Stored {
  document: Document;
  answer: string;
}

/** A dialog that writes a verified answer, or reviews one. */
export function VerifiedAnswerForm(props: Props): ReactNode {
  const { kb, id, question } = props;
  const stored = useQuery({
    queryKey: ["verified answer", kb, id, question],
    queryFn: () => read(props),
    gcTime: 0, // the fields take their values once, so an earlier text must not come first
  });
  return <QueryResult of={stored}>{({ found }) => <Form {...props} stored={found} />}</QueryResult>;
}

async function read({ kb, id, question }: Props): Promise<{ found?: Stored }> {
  const document = id
    ? (await api(DocumentService).getDocument({ name: `knowledgeBases/${kb}/documents/${id}` })).document
    : await answerTo(kb, question);
  if (!document) return {};

  const text = await (await downloadSource(document.name, 0n)).text();
  const heading = `# ${document.displayName}\n`;
  return { found: { document, answer: (text.startsWith(heading) ? text.slice(heading.length) : text).trim() } };
}

async function answerTo(kb: string, question?: string): Promise<Document | undefined> {
  if (!question) return undefined;
  const request = { parent: kb, displayName: [...question].slice(0, 1024).join(""), withVerification: true };
  return (await api(DocumentService).listDocuments(request)).documents[0];
}

async function save(kb: string, form: FormData, sources: ChosenDocument[], stored?: Document): Promise<Document> {
  const [question, answer] = [fieldValue(form, "question"), fieldValue(form, "answer")];
  if (!question || !answer) throw new Error("Enter a question and its answer.");

  const other = await answerTo(kb, question);
  if (other && other.name !== stored?.name) {
    throw new Error("This question has a verified answer already. Review that one instead.");
  }

  const documentId = stored ? idOf(stored.name) : `answer-${Math.random().toString(36).slice(2, 12)}`;
  const spec = {
    knowledgeBase: kb,
    documentId,
    displayName: question,
    mediaType: "text/markdown",
    // The folder keeps the answers together, and keeps a slash in a question from naming one.
    origin: stored ? "" : `upload:///verified-answers/${documentId}.md`,
    verification: {
      reviewTime: timestampFromDate(new Date(fieldValue(form, "review"))),
      sources: sources.map(({ id }) => ({ document: id })),
    },
  };
  const source = { case: "text", value: `# ${question}\n\n${answer}\n` } as const;
  const { document } = await api(DocumentService).createDocument({ spec, source });

  void invalidate(DocumentService.method.listDocuments, DocumentService.method.getDocument);
  return document as Document;
}

function dateIn(days: number): string {
  return new Date(Date.now() + days * dayMillis).toISOString().slice(0, 10);
}

/** A stored answer gains the sources that it is rewritten from, or their access rules would not cover the new text. */
function initialSources(added: ChosenDocument[], stored?: Stored): ChosenDocument[] {
  const kept = (stored?.document.verification?.sources ?? [])
    .filter(({ deleted }) => !deleted)
    .map(({ document, displayName }) => ({ id: idOf(document), displayName }));

  // An answer that needs a review is found like any document, but cannot be its own source.
  const known = [idOf(stored?.document.name ?? ""), ...kept.map(({ id }) => id)];
  return [...kept, ...added.filter(({ id }) => !known.includes(id))];
}

/** Opens a source in another tab, so that the form keeps its text. */
function SourceLink({ kb, source: { id, displayName } }: { kb: string; source: ChosenDocument }): ReactNode {
  const href = useRouter().base + documentPath(`knowledgeBases/${kb}/documents/${id}`);
  return (
    <Anchor href={href} target="_blank" size="sm" underline="always" className="written">
      Read {displayName || id} in a new tab
    </Anchor>
  );
}

function Form({
  kb,
  question,
  sources = [],
  passage,
  stored,
  onSaved,
  onClose,
}: Props & { stored?: Stored }): ReactNode {
  const verification = stored?.document.verification;
  const [chosen, setChosen] = useState(() => initialSources(sources, stored));
  const change = useMutation({ mutationFn: (form: FormData) => save(kb, form, chosen, stored?.document) });
  const reason = reviewReason(verification);

  // The question of a complaint may be personal, so publishing its words takes a decision.
  const [wording, setWording] = useState(stored?.document.displayName ?? "");

  return (
    <Dialog
      title={stored ? "Review the verified answer" : "Write a verified answer"}
      action="Verify and save"
      change={change}
      onSubmit={(form) => change.mutate(form, { onSuccess: onSaved })}
      onClose={onClose}
    >
      {reason && (
        <Alert color="yellow" className="written">
          {reason}
        </Alert>
      )}
      <TextInput
        name="question"
        label="Question"
        description="Everybody who gets the answer can read it, so leave out personal details"
        required
        maxLength={1024}
        value={wording}
        onChange={(event) => setWording(event.currentTarget.value)}
      />
      {question && !stored && wording !== question && (
        <Text size="sm" className="written">
          They asked: “{question}”{" "}
          <Anchor component="button" type="button" size="sm" underline="always" onClick={() => setWording(question)}>
            Use these words
          </Anchor>
        </Text>
      )}
      {passage && <Prose text={passage.text} mediaType={passage.mediaType} />}
      <Textarea name="answer" label="Answer" required rows={6} defaultValue={stored?.answer} />
      <DocumentChoice kb={kb} legend="Based on" chosen={chosen} onChange={setChosen} withoutAnswers />
      {chosen.map((source) => (
        <SourceLink key={source.id} kb={kb} source={source} />
      ))}
      <Text size="xs" c="dimmed">
        {chosen.length > 0
          ? "Only people who may read these documents get the answer. If one changes, the answer needs a review."
          : "Without a document, everybody who can search this knowledge base gets the answer."}
      </Text>
      <TextInput
        name="review"
        type="date"
        label="Next review"
        required
        min={dateIn(1)}
        defaultValue={dateIn(defaultReviewDays)}
      />
    </Dialog>
  );
}
