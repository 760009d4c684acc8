import { Text } from "@mantine/core";
import type { Chunk, Document } from "@v1/document_pb";
import { type ReactNode, useEffect, useRef } from "react";
import { renderExcerpt } from "../../text/excerpt";
import { insertAtMark } from "../../text/figure";
import { isRecording } from "../../text/time";
import { figureElement } from "../../ui/Figure";
import { QueryResult } from "../../ui/QueryResult";
import { ChunkList } from "./ChunkList";
import { figureOf } from "./figure";
import { CHUNKS_PER_PART, type DocumentLocation, useChunks, type View } from "./location";
import { Pager, Pane, reveal } from "./Pane";
import { Player } from "./Player";
import { markOf, piecesOf, type Span } from "./text";

/** A part of the extracted text beside its chunks. */
export function TextView({ document, place, alone, go, select }: View): ReactNode {
  const asked = place.part ?? Math.floor((place.chunk ?? 0) / CHUNKS_PER_PART) + 1;
  // chunkCount is that of the newest version, which may not be the one shown.
  const most = document.version === document.searchableVersion ? document.chunkCount : 2 ** 30;
  const part = Math.max(1, Math.min(asked, Math.ceil(most / CHUNKS_PER_PART)));
  const read = useChunks(document, { case: "fromOrdinal", value: (part - 1) * CHUNKS_PER_PART }, CHUNKS_PER_PART);
  return (
    <QueryResult of={read}>
      {({ chunks, totalSize }) => (
        <div className="panes">
          <Pane
            title="Text"
            pinned={
              isRecording(document.mediaType) && <Player document={document} seconds={secondsOf(chunks, place)} />
            }
            tools={
              <Pager
                noun="part"
                at={part}
                of={Math.ceil(totalSize / CHUNKS_PER_PART)}
                onChange={(part) => go({ part })}
              />
            }
          >
            {totalSize === 0 && (
              <Text p="md" c="dimmed">
                No text was found in this document.
              </Text>
            )}
            {alone ? (
              <Excerpt document={document} chunks={chunks} mark={markOf(chunks, place)} />
            ) : (
              <RunningText key={chunks[0]?.ordinal} chunks={chunks} mark={markOf(chunks, place)} onSelect={select} />
            )}
          </Pane>
          {!alone && (
            <ChunkList
              key={chunks[0]?.ordinal}
              document={document}
              chunks={chunks}
              total={totalSize}
              selected={place.chunk}
              onSelect={select}
            />
          )}
        </div>
      )}
    </QueryResult>
  );
}

/** The position in a recording that a location refers to. */
function secondsOf(chunks: Chunk[], { seconds, chunk }: DocumentLocation): number {
  return seconds ?? chunks.find(({ ordinal }) => ordinal === chunk)?.time?.startSeconds ?? 0;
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

/** The text with its Markdown rendered and the cited figure, for reading a citation. */
function Excerpt({ document, chunks, mark }: { document: Document; chunks: Chunk[]; mark?: Span }): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const { from = 0, to = 0 } = mark ?? {};
  useEffect(() => {
    const parts = { before: "", marked: "", after: "" };
    for (const { chunk, before, marked, after } of piecesOf(chunks, { from, to })) {
      // `before` starts with the gap between chunks, which can also lie inside or after the mark.
      const side = !parts.marked ? "before" : chunk.start < to ? "marked" : "after";
      parts[side] += before;
      parts.marked += marked;
      parts[parts.marked ? "after" : "before"] += after;
    }
    const prose = renderExcerpt(parts.before, parts.marked, parts.after, document.mediaType);

    const cited = chunks.find(({ figure, start, end }) => figure && start >= from && end <= to);
    if (cited) insertAtMark(prose, figureElement(figureOf(document, cited)));

    box.current?.replaceChildren(prose);
    reveal(prose.querySelector(".figure, mark") ?? box.current);
  }, [document, chunks, from, to]);
  return <div ref={box} className="running-text" />;
}
