import { TextInput } from "@mantine/core";
import { QualityService, type TestQuestion } from "@v1/quality_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { type ChosenDocument, DocumentChoice } from "../../ui/DocumentChoice";

const { listTestQuestions, suggestTestQuestions, setTestQuestions } = QualityService.method;

interface Props {
  kb: string;
  /** The question to edit. Without it, the form creates one that is prefilled with `query`. */
  question?: TestQuestion;
  query: string;
  onClose(): void;
}

export function QuestionForm({ kb, question, query, onClose }: Props): ReactNode {
  const set = useCallMutation(setTestQuestions, listTestQuestions, suggestTestQuestions);
  const [chosen, setChosen] = useState<ChosenDocument[]>(question?.documents ?? []);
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
      <DocumentChoice kb={kb} legend="Expected documents" chosen={chosen} onChange={setChosen} />
      <TextInput
        name="phrase"
        label="Expected phrase"
        description="A hit or an answer counts only if it contains this phrase."
        maxLength={512}
        defaultValue={question?.phrase}
      />
    </Dialog>
  );
}
