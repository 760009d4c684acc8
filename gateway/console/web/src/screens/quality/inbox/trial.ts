import { useEffect, useRef, useState } from "react";
import { timeZone } from "../../../text/answer";
import { RunningTurn, type Turn } from "../../chat/turn";
import type { ShownAnswer } from "./Answer";

/** A reviewer's own attempt at a question. Neither the analytics nor the answer log count it. */
export interface Trial {
  turn?: Turn;
  answer?: ShownAnswer;
  ask(question: string): void;
  clear(): void;
}

export function useTrial(kb: string): Trial {
  const [turn, setTurn] = useState<Turn>();
  const current = useRef<RunningTurn>(undefined);
  useEffect(() => () => current.current?.disconnect(), []);

  function clear(): void {
    current.current?.disconnect();
    current.current = undefined;
    setTurn(undefined);
  }

  function ask(question: string): void {
    clear();
    const asked: Turn = { id: 0, question, steps: [], hits: [], statements: [], streaming: true };
    const running: RunningTurn = new RunningTurn(asked, (changed) => current.current === running && setTurn(changed));
    current.current = running;

    setTurn(asked);
    void running.ask(async () => ({ knowledgeBase: kb, question, trial: true, wait: true, timeZone: timeZone() }));
  }

  const answer = turn && { statements: turn.statements, passages: turn.hits, outcome: turn.end?.outcome };
  return { turn, answer, ask, clear };
}
