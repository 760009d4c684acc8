import { Button, Group } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { excessOf } from "../../text/question";
import { useDraft } from "./draft";
import { LogNotice } from "./LogNotice";
import { QuestionField } from "./QuestionField";

interface Props {
  /** Further controls, before the buttons. */
  children?: ReactNode;
  placeholder: string;
  initialText?: string;
  /** Without it, Enter searches. */
  onAsk?(question: string): void;
  onSearch?(query: string): void;
  streaming: boolean;
  onStop(): void;
  onRestart?(): void;
}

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

  function search(): void {
    if (canSend) onSearch?.(question);
  }

  function send(event: { preventDefault(): void }): void {
    event.preventDefault();
    if (!onAsk) {
      search();
    } else if (canSend) {
      onAsk(question);
      setText("");
    }
  }

  return (
    <form className="chat-composer" onSubmit={send}>
      <QuestionField
        aria-label="Question"
        placeholder={placeholder}
        flex="1 1 100%"
        text={text}
        onText={setText}
        onSend={send}
      />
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
      {onAsk && <LogNotice />}
    </form>
  );
}
