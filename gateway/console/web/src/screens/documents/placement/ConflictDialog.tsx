import { Alert, Checkbox, NativeSelect, Radio, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Document } from "@v1/document_pb";
import { type ReactNode, useState } from "react";
import { Dialog } from "../../../ui/Dialog";
import { count } from "../../../ui/format";
import { type Conflict, isRestricted, lacksRuleOf, type PlacedFile, pathOf } from "./namesakes";
import { keepBoth, type Plan, replaceAll } from "./plan";

interface Props {
  kb: string;
  plan: Plan;
  /** The uploads have an access rule, which takes the place of a document's own. */
  hasRule: boolean;
  onDecide(files: PlacedFile[]): void;
  onClose(): void;
}

/** Asks once for all files whose names exist. Nothing is preselected, because either answer can do harm. */
export function ConflictDialog({ kb, plan, hasRule, onDecide, onClose }: Props): ReactNode {
  const { conflicts, ready } = plan;
  const [answer, setAnswer] = useState("");

  // New files that arrive with copies of restricted ones are probably just as confidential.
  const isSensitive =
    !hasRule && conflicts.some(({ file, namesakes }) => namesakes.some((each) => lacksRuleOf(file, each)));
  const isExposed = (file: PlacedFile) => isSensitive && !file.replaces;
  const exposed = ready.filter(isExposed);
  const others = ready.filter((file) => !isExposed(file));

  const decide = useMutation({
    async mutationFn(form: FormData) {
      const chosen = conflicts.map(({ namesakes }, at) => namesakes[Number(form.get(`namesake-${at}`) ?? 0)]);
      const wanted = form.has("exposed") ? plan : { conflicts, ready: others };
      return answer === "replace" ? replaceAll(wanted, chosen) : keepBoth(kb, wanted);
    },
  });

  return (
    <Dialog
      title="Replace or keep both?"
      action="Upload"
      disabled={!answer}
      change={decide}
      onSubmit={(form) => decide.mutate(form, { onSuccess: onDecide })}
      onClose={onClose}
    >
      <Text size="sm">
        {count(
          conflicts.length,
          "file has the name of an existing document.",
          "files have the names of existing documents.",
        )}
        {others.length > 0 &&
          ` ${count(others.length, "other file is", "other files are")} uploaded with either answer.`}
      </Text>
      <Stack
        component="section"
        aria-label="Existing names"
        tabIndex={0}
        gap={6}
        mah={220}
        style={{ overflowY: "auto" }}
      >
        {conflicts.map((conflict, at) => (
          <Namesakes key={conflict.file.origin} conflict={conflict} field={answer === "replace" && `namesake-${at}`} />
        ))}
      </Stack>
      <Radio.Group label="What to do" value={answer} onChange={setAnswer}>
        <Stack gap="xs" mt="xs">
          <Radio
            value="replace"
            label="Replace"
            description={
              hasRule
                ? "The document keeps its folder and metadata, and gets the rule that you set for uploads."
                : "The document gets a new version, and keeps its folder, access rule and metadata."
            }
            data-autofocus
          />
          <Radio
            value="keep"
            label="Keep both"
            description="The file becomes another document, numbered if necessary."
          />
        </Stack>
      </Radio.Group>
      {exposed.length > 0 && (
        <Checkbox
          name="exposed"
          label={`Also add ${count(exposed.length, "new file")}`}
          description={`A new file, such as ${exposed[0]?.path}, has only the rule of the folder that you drop it into. More people may be able to read it than the documents above.`}
          className="written"
        />
      )}
      {answer === "keep" && isSensitive && (
        <Alert color="yellow">
          A new document does not get the rule of its restricted namesake, so more people may be able to read it.
        </Alert>
      )}
    </Dialog>
  );
}

function describe(document: Document): string {
  return pathOf(document) + (isRestricted(document) ? " (restricted)" : " (not restricted)");
}

/** With a `field`, the user chooses among several namesakes. */
function Namesakes({ conflict: { file, namesakes }, field }: { conflict: Conflict; field: string | false }): ReactNode {
  if (field && namesakes.length > 1) {
    const choices = namesakes.map((document, at) => ({ value: String(at), label: describe(document) }));
    const data = [{ value: "", label: "Choose a document" }, ...choices];
    return <NativeSelect name={field} label={`${file.path} replaces`} data={data} required />;
  }
  return (
    <Text size="sm" className="written" lineClamp={4} flex="none">
      <b>{file.path}</b> exists as {namesakes.map(describe).join(", ")}
    </Text>
  );
}
