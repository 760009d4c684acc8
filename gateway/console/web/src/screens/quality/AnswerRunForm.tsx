import { Checkbox, Text, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { QualityService } from "@v1/quality_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { api, invalidate } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { count } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { rememberAnswers } from "./answerTests";

interface Props {
  kb: string;
  questionCount: number;
  onClose(made?: number): void;
}

/** Has the LLM answer all test questions. Closing the dialog stops the run. */
export function AnswerRunForm({ kb, questionCount, onClose }: Props): ReactNode {
  const [done, setDone] = useState(0);
  const { current: closed } = useRef(new AbortController());
  useEffect(() => () => closed.abort(), [closed]);

  const run = useMutation({
    async mutationFn(form: FormData) {
      const retrieval = form.has("research") ? { research: true } : undefined;
      const request = { knowledgeBase: kb, label: fieldValue(form, "label"), retrieval };
      const texts = new Map<string, string>();
      setDone(0);

      let number = 0;
      for await (const { item, text } of api(QualityService).testAnswers(request, {
        signal: closed.signal,
        timeoutMs: 0,
      })) {
        if (item.case === "result") setDone(texts.set(item.value.questionId, text).size);
        if (item.case === "run") number = item.value.number;
      }

      rememberAnswers(kb, number, texts);
      await invalidate(QualityService.method.listTestRuns);
      return number;
    },
  });

  return (
    <Dialog
      title="Test the answers"
      action="Run"
      change={run}
      onSubmit={(form) => run.mutate(form, { onSuccess: (number) => onClose(number) })}
      onClose={() => onClose()}
    >
      <Text size="sm">
        The LLM answers {count(questionCount, "test question")}, which uses tokens. An answer passes if it has the
        expected phrase, and cites an expected document.
      </Text>
      <TextInput name="label" label="Label" placeholder="What this run tests" maxLength={100} data-autofocus />
      <Checkbox name="research" label="Use research mode, even if it is not the default" />
      <Text size="sm" role="status">
        {run.isPending && `Answered ${done} of ${questionCount}. Keep this dialog open.`}
      </Text>
    </Dialog>
  );
}
