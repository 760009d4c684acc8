import { Checkbox, Text, TextInput } from "@mantine/core";
import { QualityService, type ReviewItem, ReviewState } from "@v1/quality_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation } from "../../../api/calls";
import { answerText } from "../../../text/answer";
import { Dialog } from "../../../ui/Dialog";
import { type ChosenDocument, DocumentChoice } from "../../../ui/DocumentChoice";
import { idOf } from "../../../ui/format";
import { fieldValue, useDialog } from "../../../ui/forms";
import { Prose } from "../parts";
import { citedPassages, type ShownAnswer } from "./Answer";

const { updateReviewItem, getReviewItem, listTestQuestions } = QualityService.method;

/** The limit of the API. */
const maxDocuments = 10;

interface Props {
  kb: string;
  item: ReviewItem;
  before?: ShownAnswer;
  now?: ShownAnswer;
  onDone(isKept: boolean): void;
}

/** Resolves an item, and keeps its question as a test of what the new answer says and cites. */
export function ResolveDialog({ kb, item, before, now, onDone }: Props): ReactNode {
  const { close } = useDialog();
  const update = useCallMutation(updateReviewItem, getReviewItem, listTestQuestions);
  const [keeps, setKeeps] = useState(item.question !== "" && !item.confidential);
  const [chosen, setChosen] = useState(() => citedDocuments(now));
  const [phrase, setPhrase] = useState("");
  const isOpen = item.state === ReviewState.OPEN;
  const text = answerText(now?.statements ?? []);

  function submit(form: FormData): void {
    const test = { query: fieldValue(form, "query"), phrase, documents: chosen.map(({ id }) => ({ id })) };
    const onSuccess = (): void => {
      onDone(keeps);
      close();
    };
    const testQuestion = keeps ? test : undefined;
    update.mutate({ knowledgeBase: kb, id: item.id, state: ReviewState.RESOLVED, testQuestion }, { onSuccess });
  }

  return (
    <Dialog
      title={isOpen ? "Resolve this question" : "Keep as a test"}
      action={isOpen ? "Resolve" : "Save"}
      disabled={!isOpen && !keeps}
      change={update}
      onSubmit={submit}
      onClose={close}
    >
      <Checkbox
        label="Keep the question as a test"
        description={
          item.confidential
            ? "Other editors can read tests, but may not read this question. Reword it before you keep it."
            : "A test stays until you delete it, so remove personal details."
        }
        checked={keeps}
        onChange={(event) => setKeeps(event.target.checked)}
      />
      {keeps && (
        <>
          <TextInput name="query" label="Question" required maxLength={1024} defaultValue={item.question} />
          {text && <Prose text={text} />}
          <TextInput
            label="Expected phrase"
            description="A few words that a right answer must contain, such as the new amount."
            // An outdated version of the right document would pass a test without a phrase.
            required={text !== ""}
            maxLength={512}
            value={phrase}
            onChange={(event) => setPhrase(event.target.value)}
            data-autofocus
          />
          <Text size="sm" role="status">
            {cautionOf(phrase, isOpen ? before : undefined, now)}
          </Text>
          <DocumentChoice kb={kb} legend="Expected documents" chosen={chosen} onChange={setChosen} />
        </>
      )}
    </Dialog>
  );
}

function citedDocuments(answer?: ShownAnswer): ChosenDocument[] {
  const cited = citedPassages(answer).filter(({ document }) => document);
  const byName = new Map(cited.map(({ document, displayName }) => [document, { id: idOf(document), displayName }]));
  return [...byName.values()].slice(0, maxDocuments);
}

/** Warns of a phrase that does not tell the right answer from the wrong one. */
function cautionOf(phrase: string, wrong?: ShownAnswer, now?: ShownAnswer): string {
  const fold = (text: string): string =>
    text
      .toLowerCase()
      .replace(/[*_`\\]/g, "")
      .replace(/\s+/g, " ")
      .trim();

  // As in a test run, “5 days” is not found in “25 days”.
  const literal = fold(phrase).replace(/[$()+.?[\]^{|}]/g, "\\$&");
  const pattern = new RegExp(`(^|\\D)${literal}(\\D|$)`);
  const has = ({ statements }: ShownAnswer): boolean => {
    const text = fold(answerText(statements));
    const withoutLinks = text.replace(/\[([^[\]]*)\]\((?:[^()]|\([^()]*\))*\)/g, "$1");
    return pattern.test(text) || pattern.test(withoutLinks);
  };

  if (fold(phrase) === "") return "";
  if (now && !has(now)) return "The new answer lacks this phrase, so the test would fail today.";
  return wrong && has(wrong) ? "The wrong answer had this phrase too, so the test would not notice its return." : "";
}
