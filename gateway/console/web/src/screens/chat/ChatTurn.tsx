import { Button, Group, Loader, Stack, Text } from "@mantine/core";
import { AnswerOutcome } from "@v1/ask_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useLayoutEffect, useRef } from "react";
import { serverUrl } from "../../api/connection";
import { citedHits, citedTime, copyOf, renderAnswer } from "../../text/answer";
import { element } from "../../text/dom";
import { renderMarkdown } from "../../text/markdown";
import { nameOf } from "../../text/passage";
import type { TimeRange } from "../../text/time";
import { CopyButton } from "../../ui/Copyable";
import { ErrorAlert } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { AttachedFiles } from "./AttachedFiles";
import { citationOf } from "./CitationPane";
import { type Editing, Question } from "./Question";
import { revealAttached, Sources } from "./Sources";
import { TurnFeedback } from "./TurnFeedback";
import { caveatOf, type Turn } from "./turn";

/** How many hits are shown for an answer without citations. */
const fallbackHitCount = 3;

interface Props {
  kb: string;
  turn: Turn;
  onRetry(): void;
  editing?: Editing;
}

export function ChatTurn({ kb, turn, onRetry, editing }: Props): ReactNode {
  const { question, hits, statements, streaming, end } = turn;
  const cited = citedHits(statements).flatMap((hit) => hits[hit - 1] ?? []);
  const sources = end?.outcome === AnswerOutcome.UNCITED ? hits.slice(0, fallbackHitCount) : cited;
  const timeOf = (hit: Hit): TimeRange | undefined => citedTime(statements, hits.indexOf(hit) + 1);
  return (
    <Stack component="article" aria-label={question} gap="sm">
      <Question text={question} editing={editing} />
      <AttachedFiles names={turn.fileNames ?? []} />
      {turn.steps.length > 0 && <Steps turn={turn} />}
      {statements.length > 0 && <Statements turn={turn} />}
      {!!end?.refusal && <Refusal text={end.refusal} />}
      {streaming ? (
        <Group gap="xs" c="dimmed" fz="sm">
          <Loader size="xs" type="dots" />
          {progressOf(turn)}
        </Group>
      ) : (
        caveatOf(turn) && <Text c="dimmed">{caveatOf(turn)}</Text>
      )}
      {(turn.saved || turn.replaces) && !streaming && !end && !turn.error && (
        <Button size="xs" variant="default" w="fit-content" onClick={onRetry}>
          Ask again
        </Button>
      )}
      <ErrorAlert error={turn.error} retry={onRetry} />
      {sources.length > 0 && (
        <Sources hits={sources} timeOf={timeOf} title={cited.length ? "Citations" : "Closest passages"} />
      )}
      {end && end.outcome !== AnswerOutcome.COURTESY && (
        <Group gap="xs">
          {statements.length > 0 && (
            <CopyButton
              label="the answer"
              text={copyOf(statements, (at) => nameOf(hits[at - 1] as Hit))}
              size="xs"
              variant="default"
            />
          )}
          {editing?.laterTurns === 0 && (
            <Button size="xs" variant="default" onClick={() => editing.onReplace(question)}>
              Regenerate
            </Button>
          )}
          <TurnFeedback kb={kb} turn={turn} cited={cited.find(({ attachment }) => !attachment)} />
        </Group>
      )}
    </Stack>
  );
}

function progressOf({ queuePosition, hits, reopened, hasSearched, statements, files }: Turn): string {
  if (queuePosition) return `Waiting for other answers. Your place in the queue: ${queuePosition}`;
  if (statements.length > 0) return "Writing the answer";
  if (files?.length) return "Reading your files";
  return hasSearched || hits.length || reopened ? "Reading the sources" : "Searching";
}

function Steps({ turn: { steps, statements } }: { turn: Turn }): ReactNode {
  return (
    <details className="steps" open={statements.length === 0}>
      <summary>Research steps</summary>
      <ol>
        {steps.map(({ description, error }, i) => (
          <li key={String(i)}>
            {description}
            {error && ` (${error})`}
          </li>
        ))}
      </ol>
    </details>
  );
}

function Statements({ turn: { statements, hits, streaming } }: { turn: Turn }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const [, go] = useUrlParams();
  useLayoutEffect(() => {
    function cite(position: number, number: number, time?: TimeRange): Node {
      const hit = hits[position - 1] as Hit;
      if (!hit.document && !hit.attachment)
        return element("span", { className: "citation", title: nameOf(hit) }, String(number));
      const ariaLabel = `Citation ${number}: ${nameOf(hit)}`;
      const onclick = (): void => (hit.attachment ? revealAttached(box.current, number) : go(citationOf(hit, time)));
      return element("button", { className: "citation", ariaLabel, title: nameOf(hit), onclick }, String(number));
    }
    box.current?.replaceChildren(renderAnswer(statements, cite, serverUrl));
  }, [statements, hits, go]);
  return <div ref={box} aria-busy={streaming} />;
}

function Refusal({ text }: { text: string }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => box.current?.replaceChildren(renderMarkdown(text)), [text]);
  return <div ref={box} />;
}
