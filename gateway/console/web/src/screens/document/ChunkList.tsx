import { Text } from "@mantine/core";
import type { Chunk, Document } from "@v1/document_pb";
import type { KeyboardEvent, ReactNode } from "react";
import { clockRange } from "../../text/time";
import { Figure } from "../../ui/Figure";
import { bytes, count } from "../../ui/format";
import { figureOf } from "./figure";
import { Pane, reveal } from "./Pane";

interface Props {
  document: Document;
  chunks: Chunk[];
  total: number;
  selected?: number;
  onSelect(chunk: Chunk): void;
}

/** The list is a single tab stop, apart from its figures. The arrow keys move between chunks. */
function move(event: KeyboardEvent<HTMLElement>): void {
  const item = event.currentTarget.parentElement;
  const neighbour = { ArrowUp: item?.previousElementSibling, ArrowDown: item?.nextElementSibling }[event.key];
  const next = neighbour?.firstElementChild;
  if (next instanceof HTMLElement) {
    event.preventDefault();
    next.focus({ preventScroll: true });
    next.click();
  }
}

export function ChunkList({ document, chunks, total, selected, onSelect }: Props): ReactNode {
  const current = chunks.find(({ ordinal }) => ordinal === selected);
  return (
    <Pane
      title="Chunks"
      tools={
        <Text size="sm" c="dimmed">
          {chunks.length < total && `${chunks.length} of `}
          {count(total)}
        </Text>
      }
    >
      {chunks.map((chunk) => (
        <div key={chunk.ordinal} className="chunk-item">
          <button
            type="button"
            className="chunk-row"
            ref={chunk === current ? reveal : undefined}
            aria-current={chunk === current}
            tabIndex={chunk === (current ?? chunks[0]) ? 0 : -1}
            onClick={() => onSelect(chunk)}
            onKeyDown={move}
          >
            <Text component="span" display="block" size="xs" c="dimmed" truncate>
              <b>Chunk {count(chunk.ordinal + 1)}</b> · {factsOf(chunk)}
            </Text>
            <Text
              component="span"
              size="sm"
              dir="auto"
              lineClamp={chunk === current ? undefined : 2}
              className={chunk === current ? "written" : undefined}
            >
              {chunk.text}
            </Text>
          </button>
          {chunk.figure && <Figure {...figureOf(document, chunk)} />}
        </div>
      ))}
    </Pane>
  );
}

function factsOf({ page, time, figure, start, end, headings }: Chunk): string {
  const facts = [
    page && `page ${page}`,
    clockRange(time),
    figure?.descriptionStart && "AI-generated description",
    bytes(end - start),
    headings.at(-1),
  ];
  return facts.filter(Boolean).join(" · ");
}
