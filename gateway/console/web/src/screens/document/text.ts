import type { Chunk } from "@v1/document_pb";

/** A range of a document's extracted text, in UTF-8 bytes. */
export interface Span {
  from: number;
  to: number;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function spanOf(chunk: Chunk): Span {
  return { from: Number(chunk.start), to: Number(chunk.end) };
}

/**
 * Returns the part of a chunk's text within a span. Offsets count from the end, because the text may start
 * with a repeated table header that is outside the chunk's range.
 */
export function textOf(chunk: Chunk, { from, to }: Span = spanOf(chunk)): string {
  const own = spanOf(chunk);
  const bytes = encoder.encode(chunk.text);
  const index = (offset: number): number => {
    let at = Math.max(0, bytes.length - own.to + Math.max(offset, own.from));
    while (((bytes[at] ?? 0) & 0xc0) === 0x80) at++; // never inside a character
    return at;
  };
  return decoder.decode(bytes.subarray(index(from), index(to)));
}

/** The text that a chunk adds to the previous one, split at the boundaries of the mark. */
export interface Piece {
  chunk: Chunk;
  before: string;
  marked: string;
  after: string;
}

/** Joins chunks into continuous text. Overlaps appear once, and gaps between chunks become line breaks. */
export function piecesOf(chunks: Chunk[], mark: Span = { from: 0, to: 0 }): Piece[] {
  return chunks.map((chunk, i) => {
    const { from: start, to: end } = spanOf(chunk);
    const shown = Number(chunks[i - 1]?.end ?? start);
    const part = (from: number, to: number): string => textOf(chunk, { from: Math.max(shown, from), to });
    const gap = "\n".repeat(Math.min(2, Math.max(0, start - shown)));
    return { chunk, before: gap + part(start, mark.from), marked: part(mark.from, mark.to), after: part(mark.to, end) };
  });
}

/** The span that is cited, or else that of the selected chunk. */
export function markOf(chunks: Chunk[], { cited, chunk }: { cited?: Span; chunk?: number }): Span | undefined {
  const selected = chunks.find(({ ordinal }) => ordinal === chunk);
  return cited ?? (selected && spanOf(selected));
}
