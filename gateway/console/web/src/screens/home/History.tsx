import { Button, CloseButton, Text, TextInput, Title } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { type Conversation, ConversationService, type ListConversationsResponse } from "@v1/conversation_pb";
import { type ReactNode, useState } from "react";
import { Link, useLocation } from "wouter";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { EditButton } from "../../ui/EditButton";
import { count } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { ErrorAlert } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { conversationOf } from "../chat/conversation";

const { deleteConversation, listConversations, renameConversation } = ConversationService.method;

/** The user's saved conversations. `current` is the id of the open one. */
export function History({ list, current }: { list: ListConversationsResponse; current: string }): ReactNode {
  const { dialog, about, open } = useDialog();
  const [typed, setTyped] = useState("");
  const [query] = useDebouncedValue(typed.trim(), 300);

  // Results are not cached, because the user may lose access to an answer that they quote.
  const found = useCallQuery(listConversations, { query, pageSize: 1000 }, { enabled: query !== "", gcTime: 0 });
  const shown = query ? (found.data?.conversations ?? []) : list.conversations;
  const chosen = shown.find(({ conversationId }) => conversationId === about);

  return (
    <nav className="home-history" aria-label="Conversations">
      <Button component={Link} to="/home" variant="default" flex="none">
        New conversation
      </Button>
      <Title order={2} size="h3" mt="xs">
        Your conversations
      </Title>
      {(list.conversations.length > 0 || typed) && (
        <TextInput
          type="search"
          aria-label="Find a conversation"
          placeholder="Find a conversation"
          maxLength={200}
          value={typed}
          onChange={(event) => setTyped(event.target.value)}
        />
      )}
      {query && <ErrorAlert error={found.error} retry={() => void found.refetch()} />}
      {query && !found.error && (
        <Text size="xs" c="dimmed" role="status">
          {found.isPending ? "Searching" : `${count(shown.length, "conversation")} found`}
        </Text>
      )}
      <ul>
        {shown.map(({ conversationId: id, title, snippet, updateTime }) => (
          <li key={id}>
            <Link to={`/home/${id}`} aria-current={id === current ? "page" : undefined} title={title}>
              <span dir="auto">{title}</span>
              {snippet && (
                <small className="home-snippet" dir="auto">
                  {snippet}
                </small>
              )}
              <small>
                <RelativeTime time={updateTime} />
              </small>
            </Link>
            <EditButton label={`Rename ${title}`} onClick={() => open("rename", id)} />
            <CloseButton size="lg" iconSize={16} aria-label={`Delete ${title}`} onClick={() => open("delete", id)} />
          </li>
        ))}
      </ul>
      <Text size="xs" c="dimmed">
        {list.conversations.length === 0 && "You have none yet. "}
        Questions and answers are deleted after {count(list.retentionDays, "day")}.
      </Text>
      {chosen && dialog === "rename" && <RenameDialog conversation={chosen} />}
      {chosen && dialog === "delete" && <DeleteDialog conversation={chosen} isOpen={about === current} />}
    </nav>
  );
}

function RenameDialog({ conversation: { conversationId, title } }: { conversation: Conversation }): ReactNode {
  return (
    <CallDialog
      title="Rename conversation"
      action="Rename"
      method={renameConversation}
      outdates={listConversations}
      request={(form) => ({ conversationId, title: String(form.get("title")) })}
    >
      <TextInput
        name="title"
        label="Title"
        description="Leave it empty to use the first question."
        defaultValue={title}
        maxLength={120}
        dir="auto"
        data-autofocus
        onFocus={({ target }) => target.select()}
      />
    </CallDialog>
  );
}

function DeleteDialog({ conversation, isOpen }: { conversation: Conversation; isOpen: boolean }): ReactNode {
  const [, navigate] = useLocation();
  const { conversationId, title } = conversation;

  function forget(): void {
    conversationOf(conversationId).clear();
    if (isOpen) navigate("/home", { replace: true });
  }

  return (
    <CallDialog
      title="Delete conversation"
      says={`This permanently deletes “${title}” with all its questions and answers.`}
      action="Delete"
      danger
      method={deleteConversation}
      outdates={listConversations}
      request={() => ({ conversationId })}
      onDone={forget}
    />
  );
}
