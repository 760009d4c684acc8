import { Text } from "@mantine/core";
import type { Chunk } from "@v1/document_pb";
import type { KeyboardEvent, ReactNode } from "react";
import { bytes, count } from "../../ui/format";
import { Pane, reveal } from "./Pane";

interface Props {
  chunks: Chunk[];
  total: number;
  selected?: number;
  onSelect(chunk: Chunk): void;
}

/** The list is a single tab stop. The arrow keys move between chunks. */
function move(event: KeyboardEvent<HTMLElement>): void {
  const { previousElementSibling, nextElementSibling } = event.currentTarget;
  const next = { ArrowUp: previousElementSibling, ArrowDown: nextElementSibling }[event.key];
  if (next instanceof HTMLElement) {
    event.preventDefault();
    next.focus({ preventScroll: true });
    next.click();
  }
}

export function ChunkList({ chunks, total, selected, onSelect }: Props): ReactNode {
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
        <button
          type="button"
          key={chunk.ordinal}
          className="chunk-row"
          ref={chunk === current ? reveal : undefined}
          aria-current={chunk === current}
          tabIndex={chunk === (current ?? chunks[0]) ? 0 : -1}
          onClick={() => onSelect(chunk)}
          onKeyDown={move}
        >
          <Text component="span" display="block" size="xs" c="dimmed" truncate>
            <b>Chunk {count(chunk.ordinal + 1)}</b> ·{" "}
            {[chunk.page && `page ${chunk.page}`, bytes(chunk.end - chunk.start), chunk.headings.at(-1)]
              .filter(Boolean)
              .join(" · ")}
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
      ))}
    </Pane>
  );
}
