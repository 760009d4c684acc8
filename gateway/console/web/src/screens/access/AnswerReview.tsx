import { Alert, Button, Checkbox, Paper, Radio, Stack, Text, TextInput } from "@mantine/core";
import { AnswerLog } from "@v1/config_pb";
import { QualityService, type ReviewSettings } from "@v1/quality_pb";
import { type ReactNode, useState } from "react";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { count } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";

const { getReviewSettings, updateReviewSettings } = QualityService.method;

const logs = [
  { log: AnswerLog.OFF, label: "Off", about: "Editors see an answer only if its user shares it." },
  { log: AnswerLog.ANONYMOUS, label: "Anonymous", about: "Editors see all answers, but not who asked." },
  { log: AnswerLog.NAMED, label: "Named", about: "Editors see all answers, and who asked." },
];

/** Shows and changes the answer log, and who may use the inbox. */
export function AnswerReview(): ReactNode {
  const read = useCallQuery(getReviewSettings, {});
  const { dialog, open } = useDialog();
  return (
    <Section
      title="Review of answers"
      about="What editors find in the inbox of each knowledge base. Nobody sees an answer whose sources they may not read."
      actions={<Button onClick={() => open("review")}>Change review</Button>}
    >
      <QueryResult of={read}>
        {({ settings }) =>
          settings && (
            <Paper p="md">
              <Text>{describeLog(settings)}</Text>
              <Text>
                {settings.restrictedEditors
                  ? "Editors who may not see all documents get the items whose sources they may read."
                  : "Where documents are restricted, only those who may see all of them can open the inbox."}
              </Text>
              {dialog === "review" && <ChangeReview settings={settings} />}
            </Paper>
          )
        }
      </QueryResult>
    </Section>
  );
}

function describeLog({ answerLog, retentionDays }: ReviewSettings): string {
  const { label = "", about } = logs.find(({ log }) => log === answerLog) ?? {};
  const period = answerLog === AnswerLog.OFF ? "" : `, and keeps ${count(retentionDays, "day")}`;
  return `The answer log is ${label.toLowerCase()}${period}. ${about}`;
}

function ChangeReview({ settings }: { settings: ReviewSettings }): ReactNode {
  const [answerLog, setAnswerLog] = useState(settings.answerLog);
  const request = (form: FormData) => ({
    settings: { answerLog, retentionDays: Number(fieldValue(form, "days")), restrictedEditors: form.has("editors") },
  });
  return (
    <CallDialog
      title="Change review"
      action="Save"
      method={updateReviewSettings}
      outdates={getReviewSettings}
      request={request}
    >
      <Radio.Group
        label="Answer log"
        description="It covers only later questions. The console and the widget tell users before they ask. Tell the users of other apps yourself."
        value={String(answerLog)}
        onChange={(value) => setAnswerLog(Number(value))}
      >
        <Stack gap="xs" mt="xs">
          {logs.map(({ log, label, about }) => (
            <Radio key={log} value={String(log)} label={label} description={about} />
          ))}
        </Stack>
      </Radio.Group>
      {answerLog < settings.answerLog && (
        <Alert color="yellow">
          This permanently deletes {answerLog === AnswerLog.OFF ? "the whole log" : "the entries that have a name"}.
        </Alert>
      )}
      <TextInput
        name="days"
        type="number"
        label="Days to keep"
        description="A shorter period permanently deletes older answers."
        min={1}
        max={365}
        defaultValue={settings.retentionDays}
        required
      />
      <Checkbox
        name="editors"
        label="Admit editors who may not see all documents"
        description="They get only the items whose recorded sources they may read."
        defaultChecked={settings.restrictedEditors}
      />
    </CallDialog>
  );
}
