import { Button, Group, Text } from "@mantine/core";
import { type ReactNode, useRef, useState } from "react";
import { flushSync } from "react-dom";
import { excessOf } from "../../text/question";
import { EditButton } from "../../ui/EditButton";
import { count } from "../../ui/format";
import { QuestionField } from "./QuestionField";

/** How a turn is resubmitted. */
export interface Editing {
  /** How many turns would be lost with it. */
  laterTurns: number;
  onReplace(question: string): void;
}

/** A longer question may need more lines than its bubble shows. */
const maxShortQuestion = 120;

/** A long question scrolls in its bubble, so that the answer below it stays in view. */
export function Question({ text, editing }: { text: string; editing?: Editing }): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const pencil = useRef<HTMLButtonElement>(null);

  function close(): void {
    flushSync(() => setOpen(false));
    pencil.current?.focus();
  }

  if (editing && isOpen) return <Editor original={text} {...editing} onClose={close} />;

  const mayScroll = text.length > maxShortQuestion || text.includes("\n");
  return (
    <Group justify="end" gap={4} wrap="nowrap">
      {editing && <EditButton ref={pencil} label="Edit" onClick={() => setOpen(true)} />}
      <Text className="chat-question written" dir="auto" tabIndex={mayScroll ? 0 : undefined}>
        {text}
      </Text>
    </Group>
  );
}

function Editor({
  original,
  laterTurns,
  onReplace,
  onClose,
}: Editing & { original: string; onClose(): void }): ReactNode {
  const [text, setText] = useState(original);
  const question = text.trim();
  const canSend = question !== "" && excessOf(question) === 0;

  function send(event: { preventDefault(): void }): void {
    event.preventDefault();
    if (canSend) onReplace(question);
  }

  return (
    <form
      onSubmit={send}
      onKeyDown={({ key, nativeEvent }) => key === "Escape" && !nativeEvent.isComposing && onClose()}
    >
      <QuestionField
        aria-label="Edited question"
        autoFocus
        onFocus={({ target }) => target.setSelectionRange(text.length, text.length)}
        text={text}
        onText={setText}
        onSend={send}
      />
      <Group gap="xs" mt="xs" wrap="nowrap">
        <Text size="xs" c="dimmed" flex={1}>
          This replaces the answer{laterTurns > 0 && `, and deletes ${count(laterTurns, "later question")}`}.
        </Text>
        <Button size="xs" variant="default" onClick={onClose}>
          Cancel
        </Button>
        <Button size="xs" type="submit" disabled={!canSend}>
          Send
        </Button>
      </Group>
    </form>
  );
}
