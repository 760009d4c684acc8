import { Checkbox, Fieldset, Stack, Text, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData } from "@tanstack/react-query";
import { DocumentService } from "@v1/document_pb";
import { QualityService, type TestQuestion } from "@v1/quality_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { idOf } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";

const { listTestQuestions, suggestTestQuestions, setTestQuestions } = QualityService.method;

interface Expected {
  id: string;
  displayName: string;
  deleted?: boolean;
}

export function nameOf({ id, displayName, deleted }: Expected): string {
  return deleted ? `${id} (deleted)` : displayName || id;
}

interface Props {
  kb: string;
  /** The question to edit. Without it, the form creates one that is prefilled with `query`. */
  question?: TestQuestion;
  query: string;
  onClose(): void;
}

export function QuestionForm({ kb, question, query, onClose }: Props): ReactNode {
  const set = useCallMutation(setTestQuestions, listTestQuestions, suggestTestQuestions);
  const [chosen, setChosen] = useState<Expected[]>(question?.documents ?? []);
  const save = (form: FormData): void => {
    const written = {
      id: question?.id,
      query: String(form.get("query")),
      phrase: String(form.get("phrase")),
      documents: chosen.map(({ id }) => ({ id })),
    };
    set.mutate({ knowledgeBase: kb, questions: [written] }, { onSuccess: onClose });
  };
  return (
    <Dialog
      title={question ? "Edit test question" : "New test question"}
      action="Save"
      change={set}
      onSubmit={save}
      onClose={onClose}
    >
      <TextInput
        name="query"
        label="Question"
        required
        maxLength={1024}
        defaultValue={question?.query ?? query}
        data-autofocus
      />
      <DocumentChoice kb={kb} chosen={chosen} onChange={setChosen} />
      <TextInput
        name="phrase"
        label="Expected phrase"
        description="A hit counts only if it contains this phrase. Useful for long documents."
        maxLength={512}
        defaultValue={question?.phrase}
      />
    </Dialog>
  );
}

function DocumentChoice({
  kb,
  chosen,
  onChange,
}: {
  kb: string;
  chosen: Expected[];
  onChange(chosen: Expected[]): void;
}): ReactNode {
  const [typed, setTyped] = useState("");
  const [nameContains] = useDebouncedValue(typed, 300);
  const read = useCallQuery(
    DocumentService.method.listDocuments,
    { parent: kb, nameContains, pageSize: 6 },
    { placeholderData: keepPreviousData },
  );
  const found = (read.data?.documents ?? []).map(({ name, displayName }) => ({ id: idOf(name), displayName }));
  const has = (list: Expected[], { id }: Expected): boolean => list.some((other) => other.id === id);
  return (
    <Fieldset legend="Expected documents" p="sm">
      <Stack gap="xs">
        <TextInput
          size="xs"
          aria-label="Filter by name"
          placeholder="Filter by name"
          value={typed}
          onChange={(event) => setTyped(event.target.value)}
          onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
        />
        {[...chosen.filter((d) => !has(found, d)), ...found].map((d) => (
          <Checkbox
            key={d.id}
            className="written"
            label={nameOf(d)}
            checked={has(chosen, d)}
            onChange={(event) =>
              onChange(event.target.checked ? [...chosen, d] : chosen.filter(({ id }) => id !== d.id))
            }
          />
        ))}
        {read.data && (read.data.nextPageToken || !found.length) && (
          <Text size="xs" c="dimmed">
            {found.length ? "Type part of a name to find more documents." : "No matching documents."}
          </Text>
        )}
        <ErrorAlert error={read.error} />
      </Stack>
    </Fieldset>
  );
}
