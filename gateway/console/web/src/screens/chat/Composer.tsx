import { Button, Group, Text } from "@mantine/core";
import { type ClipboardEvent, type DragEvent, type ReactNode, useRef, useState } from "react";
import { excessOf } from "../../text/question";
import { AttachedFiles } from "./AttachedFiles";
import { fileQuestion, withFiles } from "./attachments";
import type { Extras } from "./conversation";
import { useDraft } from "./draft";
import { LogNotice } from "./LogNotice";
import { QuestionField } from "./QuestionField";

interface Props {
  /** Further controls, before the buttons. */
  children?: ReactNode;
  placeholder: string;
  initialText?: string;
  /** Without it, Enter searches. */
  onAsk?(question: string, extras: Extras): void;
  onSearch?(query: string): void;
  streaming: boolean;
  onStop(): void;
  onRestart?(): void;
}

const noFiles = withFiles([], []);

/**
 * The box below a conversation. A search leaves its text there, so that it can be refined or asked. Text that is too
 * long stays too, for the user to shorten.
 */
export function Composer(props: Props): ReactNode {
  const { children, placeholder, initialText = "", streaming, onAsk, onSearch, onStop, onRestart } = props;
  const [text, setText] = useState(initialText);
  useDraft(text, setText);
  const question = text.trim();
  const excess = excessOf(question);
  const canSend = question !== "" && excess === 0;

  const [{ files, problem }, setChosen] = useState(noFiles);
  const picker = useRef<HTMLInputElement>(null);
  const attachButton = useRef<HTMLButtonElement>(null);

  function attach(added: FileList | null): void {
    setChosen(withFiles(files, [...(added ?? [])]));
    if (picker.current) picker.current.value = ""; // or the same file could not be chosen again
  }

  function remove(index: number): void {
    setChosen({ files: files.filter((_, i) => i !== index), problem: "" });
    attachButton.current?.focus();
  }

  function drag(event: DragEvent): void {
    if (!onAsk || !event.dataTransfer.types.includes("Files")) return;
    event.preventDefault();
    if (event.type === "drop") attach(event.dataTransfer.files);
  }

  function paste({ clipboardData }: ClipboardEvent): void {
    // Office programs put a picture of the copied text beside it.
    if (onAsk && !clipboardData.types.includes("text/plain")) attach(clipboardData.files);
  }

  function search(): void {
    if (canSend) onSearch?.(question);
  }

  function send(event: { preventDefault(): void }): void {
    event.preventDefault();
    if (!onAsk) {
      search();
    } else if (canSend || (question === "" && files.length > 0)) {
      onAsk(question || fileQuestion, { files });
      setChosen(noFiles);
      setText("");
    }
  }

  return (
    <form className="chat-composer" onSubmit={send} onDragOver={drag} onDrop={drag} onPaste={paste}>
      <AttachedFiles names={files.map(({ name }) => name)} onRemove={remove} />
      {problem && (
        <Text role="alert" size="sm" c="var(--mantine-color-error)" w="100%" className="written">
          {problem}
        </Text>
      )}
      <QuestionField
        aria-label="Question"
        placeholder={placeholder}
        flex="1 1 100%"
        text={text}
        onText={setText}
        onSend={send}
      />
      {onAsk && (
        <>
          <input ref={picker} type="file" multiple hidden onChange={({ target }) => attach(target.files)} />
          <Button
            ref={attachButton}
            variant="default"
            title="Ask about a file. It is not added to a knowledge base."
            onClick={() => picker.current?.click()}
          >
            Attach
          </Button>
        </>
      )}
      {children}
      <Group gap="xs" ml="auto" wrap="nowrap">
        {(streaming || onRestart) && (
          <Button variant="default" onClick={streaming ? onStop : onRestart}>
            {streaming ? "Stop" : "New chat"}
          </Button>
        )}
        {onAsk && onSearch && (
          <Button variant="default" disabled={excess > 0} onClick={search}>
            Search
          </Button>
        )}
        <Button type="submit" disabled={excess > 0}>
          {onAsk ? "Ask" : "Search"}
        </Button>
      </Group>
      <LogNotice answers={Boolean(onAsk)} />
    </form>
  );
}
