import { errorOf } from "@granary/errors";
import { Stack, Text } from "@mantine/core";
import { AnswerOutcome } from "@v1/ask_pb";
import { type GetSharedAnswerResponse, QualityService } from "@v1/quality_pb";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useLayoutEffect, useRef, useState } from "react";
import { useCallQuery } from "../../api/calls";
import { serverUrl } from "../../api/connection";
import { citedHits, renderAnswer } from "../../text/answer";
import { element } from "../../text/dom";
import { nameOf } from "../../text/passage";
import "../../text/prose.css";
import { QueryResult } from "../../ui/QueryResult";
import { documentPath } from "../../ui/urlParams";
import { TextLink } from "./parts";

interface Props {
  kb: string;
  feedbackId: string;
}

/** The answer that a user shared with their feedback. It is read when it is opened. */
export function SharedAnswer(props: Props): ReactNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <details className="quality-answer" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Shared answer</summary>
      {isOpen && <Content {...props} />}
    </details>
  );
}

function Content({ kb, feedbackId }: Props): ReactNode {
  // It is not kept, because the user can take it back.
  const read = useCallQuery(QualityService.method.getSharedAnswer, { knowledgeBase: kb, feedbackId }, { gcTime: 0 });
  if (read.error && errorOf(read.error).reason === "ANSWER_NOT_FOUND") {
    return (
      <Text size="sm" c="dimmed">
        This answer is not available. It was deleted, or it used a document that you may not read.
      </Text>
    );
  }
  return <QueryResult of={read}>{(answer) => <Answer {...answer} />}</QueryResult>;
}

function Answer({ statements, hits, outcome }: GetSharedAnswerResponse): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const cite = (_: number, number: number): Node => element("span", { className: "citation" }, String(number));
    box.current?.replaceChildren(renderAnswer(statements, cite, serverUrl));
  }, [statements]);

  const cited = citedHits(statements).flatMap((position) => hits[position - 1] ?? []);
  return (
    <Stack gap={4}>
      <div ref={box} />
      {outcome === AnswerOutcome.NOT_FOUND && <Text size="sm">No answer was found in the documents.</Text>}
      {cited.map((hit, i) => (
        <Text key={String(i)} size="sm">
          <span className="citation">{i + 1}</span> <Source {...hit} />
        </Text>
      ))}
    </Stack>
  );
}

function Source(hit: Hit): ReactNode {
  const { document, version, start, end } = hit;
  if (!document) return nameOf(hit);
  return <TextLink to={documentPath(document, { version, from: start, to: end })}>{nameOf(hit)}</TextLink>;
}
