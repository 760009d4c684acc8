import { Text } from "@mantine/core";
import type { Chunk } from "@v1/document_pb";
import { type ReactNode, useEffect, useRef } from "react";
import { Loaded } from "../../ui/Loaded";
import { ChunkList } from "./ChunkList";
import { Pager, Pane, reveal } from "./Pane";
import { PART, useChunks, type View } from "./place";
import { markOf, piecesOf, type Span } from "./text";

/** A part of the extracted text beside its chunks. */
export function TextView({ document, place, alone, go, select }: View): ReactNode {
  const asked = place.part ?? Math.floor((place.chunk ?? 0) / PART) + 1;
  // The document counts the chunks of its newest version, which need not be the one that is shown.
  const most = document.version === document.searchableVersion ? document.chunkCount : 2 ** 30;
  const part = Math.max(1, Math.min(asked, Math.ceil(most / PART)));
  const read = useChunks(document, { case: "fromOrdinal", value: (part - 1) * PART }, PART);
  return (
    <Loaded of={read}>
      {({ chunks, totalSize }) => (
        <div className="panes">
          <Pane
            title="Text"
            tools={<Pager noun="part" at={part} of={Math.ceil(totalSize / PART)} onChange={(part) => go({ part })} />}
          >
            {totalSize === 0 && (
              <Text p="md" c="dimmed">
                No text was found in this document.
              </Text>
            )}
            <RunningText key={chunks[0]?.ordinal} chunks={chunks} mark={markOf(chunks, place)} onSelect={select} />
          </Pane>
          {!alone && (
            <ChunkList
              key={chunks[0]?.ordinal}
              chunks={chunks}
              total={totalSize}
              selected={place.chunk}
              onSelect={select}
            />
          )}
        </div>
      )}
    </Loaded>
  );
}

function RunningText({
  chunks,
  mark,
  onSelect,
}: {
  chunks: Chunk[];
  mark?: Span;
  onSelect(chunk: Chunk): void;
}): ReactNode {
  const text = useRef<HTMLDivElement>(null);
  const from = mark?.from;
  useEffect(() => reveal((from !== undefined && text.current?.querySelector("mark")) || text.current), [from]);
  return (
    <div ref={text} className="running-text written">
      {piecesOf(chunks, mark).map(({ chunk, before, marked, after }) => (
        // biome-ignore lint/a11y: the keyboard selects in the list of chunks, and this stays text to read
        <span key={chunk.ordinal} onClick={() => getSelection()?.isCollapsed && onSelect(chunk)}>
          {before}
          {marked && <mark>{marked}</mark>}
          {after}
        </span>
      ))}
    </div>
  );
}
