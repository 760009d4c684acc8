import { Badge, Stack, Text } from "@mantine/core";
import { AnswerOutcome, type AnswerStatement } from "@v1/ask_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useLayoutEffect, useRef, useState } from "react";
import { serverUrl } from "../../../api/connection";
import { citedHits, renderAnswer } from "../../../text/answer";
import { element } from "../../../text/dom";
import { nameOf } from "../../../text/passage";
import { count } from "../../../ui/format";
import { documentPath } from "../../../ui/urlParams";
import { Verified } from "../../../ui/Verified";
import { Prose, TextLink } from "../parts";

/** A recorded answer, or one that the reviewer has just asked for. */
export interface ShownAnswer {
  statements: AnswerStatement[];
  passages: Hit[];
  outcome?: AnswerOutcome;
  changedDocuments?: string[];
}

export function citedPassages(answer?: ShownAnswer): Hit[] {
  return citedHits(answer?.statements ?? []).flatMap((position) => answer?.passages[position - 1] ?? []);
}

interface Props {
  answer: ShownAnswer;
  /** Quotes each cited passage below its source. */
  quotes?: boolean;
}

export function Answer({ answer: { statements, passages, outcome }, quotes }: Props): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const cite = (_: number, number: number): Node => element("span", { className: "citation" }, String(number));
    box.current?.replaceChildren(renderAnswer(statements, cite, serverUrl));
  }, [statements]);

  return (
    <Stack gap={4}>
      <div ref={box} />
      {outcome === AnswerOutcome.NOT_FOUND && <Text>No answer was found in the documents.</Text>}
      {citedHits(statements).map((position, i) => {
        const hit = passages[position - 1];
        return (
          <div key={position}>
            <Text size="sm" className="written">
              <span className="citation">{i + 1}</span> <Source hit={hit} /> {hit?.verified && <Verified />}
            </Text>
            {quotes && hit?.text && <Prose text={hit.text} mediaType={hit.mediaType} />}
          </div>
        );
      })}
    </Stack>
  );
}

export function Source({ hit }: { hit?: Hit }): ReactNode {
  if (!hit?.document) return hit && nameOf(hit);

  const { document, version, start, end } = hit;
  return <TextLink to={documentPath(document, { version, from: start, to: end })}>{nameOf(hit)}</TextLink>;
}

/** All that the LLM was given, by document. The cited documents come first. */
export function Passages({ answer }: { answer: ShownAnswer }): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const passages = answer.passages.filter(({ document, text }) => document || text);
  if (passages.length === 0) return null;

  const cited = citedPassages(answer);
  const documents = [...new Set([...cited, ...passages].map(({ document }) => document))];
  return (
    <details className="quality-passages" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        What the LLM read: {count(passages.length, "passage")} of {count(documents.length, "source")}
      </summary>
      {isOpen &&
        documents.map((name) => (
          <DocumentPassages
            key={name}
            passages={passages.filter(({ document }) => document === name)}
            cited={cited}
            hasChanged={answer.changedDocuments?.includes(name)}
          />
        ))}
    </details>
  );
}

function DocumentPassages(props: { passages: Hit[]; cited: Hit[]; hasChanged?: boolean }): ReactNode {
  const { passages, cited, hasChanged } = props;
  const inOrder = passages.filter(({ text }) => text).sort((a, b) => Number(a.start - b.start));
  return (
    <Stack gap={6} mt="sm">
      <Text size="sm" className="written">
        <b>
          <Source hit={passages[0]} />
        </b>
        {hasChanged && " has changed since this answer, so its former text is not shown."}
      </Text>
      {inOrder.map((hit, i) => (
        <div key={String(i)}>
          {cited.includes(hit) && <Badge>Cited</Badge>}
          <Prose text={hit.text} mediaType={hit.mediaType} />
        </div>
      ))}
    </Stack>
  );
}
