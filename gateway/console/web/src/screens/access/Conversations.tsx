import { Button, Paper, Text, TextInput } from "@mantine/core";
import { ConversationService } from "@v1/conversation_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { count } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { AnswerReview } from "./AnswerReview";

const { getConversationSettings, updateConversationSettings } = ConversationService.method;

export function Conversations(): ReactNode {
  return (
    <>
      <ChatHistory />
      <AnswerReview />
    </>
  );
}

/** Shows and changes how long users' conversations are kept. */
function ChatHistory(): ReactNode {
  const read = useCallQuery(getConversationSettings, {});
  const { dialog, open } = useDialog();
  return (
    <Section
      title="Conversations"
      about="Users who sign in can reopen their own conversations from the home page."
      actions={<Button onClick={() => open("retention")}>Change retention</Button>}
    >
      <QueryResult of={read}>
        {({ settings: { retentionDays = 0 } = {} }) => (
          <Paper p="md">
            <Text>
              {retentionDays > 0
                ? `A question and its answer are deleted ${count(retentionDays, "day")} after it was asked.`
                : "Conversations are not saved."}
            </Text>
            {dialog === "retention" && <ChangeRetention days={retentionDays} />}
          </Paper>
        )}
      </QueryResult>
    </Section>
  );
}

function ChangeRetention({ days }: { days: number }): ReactNode {
  return (
    <CallDialog
      title="Change retention"
      says="A shorter period permanently deletes every user's questions and answers that are older. A longer one applies to new questions."
      action="Save"
      method={updateConversationSettings}
      outdates={getConversationSettings}
      request={(form) => ({ settings: { retentionDays: Number(fieldValue(form, "days")) } })}
    >
      <TextInput
        name="days"
        type="number"
        label="Days to keep"
        description="0 deletes all conversations, and saves no new ones."
        min={0}
        max={3650}
        defaultValue={days}
        required
        data-autofocus
      />
    </CallDialog>
  );
}
