import { type ReactNode, useEffect, useRef } from "react";
import { ChatTurn } from "./ChatTurn";
import type { Extras } from "./conversation";
import type { Turn } from "./turn";

interface Props {
  /** The knowledge base of a chat that has only one, or "". */
  kb: string;
  turns: Turn[];
  onAsk(question: string, extras: Extras): void;
  editable?: boolean;
  /** Shown while there are no turns. */
  children: ReactNode;
}

/** The turns of a conversation, scrolled to the latest question. */
export function ChatLog({ kb, turns, onAsk, editable, children }: Props): ReactNode {
  const log = useRef<HTMLDivElement>(null);
  const last = turns.at(-1)?.id;
  useEffect(() => {
    if (last) log.current?.scrollTo({ top: (log.current.lastElementChild as HTMLElement).offsetTop });
  }, [last]);

  function replace(turn: Turn, question: string): void {
    log.current?.focus(); // the control that has the focus goes away with its turn
    onAsk(question, { replaced: turn.replaces ?? turn.id, files: turn.files });
  }

  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls
    <div ref={log} className="chat-log" role="log" aria-label="Conversation" tabIndex={0}>
      {turns.length === 0 && children}
      {turns.map((turn, i) => (
        <ChatTurn
          key={turn.id}
          kb={kb}
          turn={turn}
          onRetry={() => onAsk(turn.question, { replaced: turn.replaces, files: turn.files })}
          editing={
            editable
              ? { laterTurns: turns.length - 1 - i, onReplace: (question) => replace(turn, question) }
              : undefined
          }
        />
      ))}
    </div>
  );
}
