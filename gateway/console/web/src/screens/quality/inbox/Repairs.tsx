import { Button, Group, Paper, Stack, Text, Title } from "@mantine/core";
import { DocumentService } from "@v1/document_pb";
import { type KnowledgeBase, KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReviewItem } from "@v1/quality_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useHasRole } from "../../../api/caller";
import { useCallQuery } from "../../../api/calls";
import type { ChosenDocument } from "../../../ui/DocumentChoice";
import { idOf, kbOf } from "../../../ui/format";
import { useDialog } from "../../../ui/forms";
import { Section } from "../../../ui/Page";
import { documentPath } from "../../../ui/urlParams";
import { ReplaceDialog } from "../../document/ReplaceDialog";
import { isUploadedFile } from "../../documents/placement/namesakes";
import { UploadRule } from "../../documents/UploadRule";
import { VerifiedAnswerForm } from "../../verified/VerifiedAnswerForm";
import { TextLink } from "../parts";
import { AddDocument } from "./AddDocument";
import { citedPassages, type ShownAnswer } from "./Answer";
import { FindPassage } from "./FindPassage";

interface Props {
  kb: string;
  base: KnowledgeBase;
  item: ReviewItem;
  answer?: ShownAnswer;
  /** Called with the name of a document that was added or replaced. */
  onChange(document: string): void;
}

/** The verified answer that is being written: an existing one, or a new one with its sources. */
interface Verifying {
  kb?: string;
  id?: string;
  sources?: ChosenDocument[];
  passage?: Hit;
}

function basedOn(passage: Hit): Verifying {
  const { document, displayName, verified } = passage;
  const id = idOf(document);
  return verified ? { id } : { sources: [{ id, displayName }], passage };
}

/** The causes of a wrong answer, each with its repair. Correcting the source comes first: it helps every question. */
export function Repairs({ kb, base, item, answer, onChange }: Props): ReactNode {
  const [verifying, setVerifying] = useState<Verifying>();
  const cited = new Set([...citedPassages(answer), ...item.feedback].flatMap(({ document }) => document || []));

  return (
    <Section title="Repair" about="Choose the cause that fits.">
      {cited.size > 0 && (
        <Cause
          title="A cited document is outdated or wrong"
          about="Replace its file, which corrects every answer that uses it. It keeps its access rule. If a newer document is here already, open the old one and delete it."
        >
          {[...cited].map((name) => (
            <CitedDocument key={name} name={name} onReplaced={() => onChange(name)} onVerify={setVerifying} />
          ))}
        </Cause>
      )}
      <Cause
        title="A document has the answer, but it was missed"
        about="This happens when the question uses other words than the document. Find the passage, and write a verified answer from it, which the LLM then reads first."
      >
        <FindPassage kb={kb} answer={answer} onVerify={(hit) => setVerifying(basedOn(hit))} />
      </Cause>
      <Cause
        title="No document covers the topic"
        about="Add a document that does. If there is none, write the answer yourself."
      >
        <Group gap="xs">
          <AddDocument kb={kb} uid={base.uid} onAdded={onChange} />
          <Button size="xs" variant="default" onClick={() => setVerifying({})}>
            Write a verified answer
          </Button>
        </Group>
        <UploadRule uid={base.uid} />
      </Cause>
      {verifying && (
        <VerifiedAnswerForm
          kb={kb}
          question={item.question}
          {...verifying}
          onSaved={({ name }) => {
            setVerifying(undefined);
            onChange(name);
          }}
          onClose={() => setVerifying(undefined)}
        />
      )}
    </Section>
  );
}

function Cause({ title, about, children }: { title: string; about: string; children: ReactNode }): ReactNode {
  return (
    <Paper p="md" role="group" aria-label={title}>
      <Title order={3} size="h5">
        {title}
      </Title>
      <Stack gap="xs">
        <Text size="sm" c="dimmed">
          {about}
        </Text>
        {children}
      </Stack>
    </Paper>
  );
}

interface CitedProps {
  name: string;
  onReplaced(): void;
  onVerify(answer: Verifying): void;
}

function CitedDocument({ name, onReplaced, onVerify }: CitedProps): ReactNode {
  const { dialog, about, open } = useDialog();
  const read = useCallQuery(DocumentService.method.getDocument, { name });
  const owner = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: kbOf(name) });
  const mayEdit = useHasRole("editor", owner.data?.knowledgeBase);

  const document = read.data?.document;
  if (!document) return read.error && <Text size="sm">The document is no longer available.</Text>;

  const { displayName, verification } = document;
  const [kb, id] = [kbOf(name), idOf(name)];
  const isFile = isUploadedFile(document);
  return (
    <Group gap="xs">
      <Text size="sm" className="written">
        <TextLink to={documentPath(name)}>{displayName || id}</TextLink>
        {!isFile && " is not an uploaded file. Correct it where it comes from."}
        {isFile && !mayEdit && ` can be replaced by the editors of “${kb}”.`}
      </Text>
      {isFile && mayEdit && !verification && (
        <Button size="xs" onClick={() => open("replace", name)}>
          Replace file
        </Button>
      )}
      {mayEdit && (
        <Button
          size="xs"
          variant="default"
          onClick={() => onVerify(verification ? { kb, id } : { kb, sources: [{ id, displayName }] })}
        >
          {verification ? "Edit the verified answer" : "Write a verified answer instead"}
        </Button>
      )}
      {dialog === "replace" && about === name && <ReplaceDialog kb={kb} document={document} onReplaced={onReplaced} />}
    </Group>
  );
}
