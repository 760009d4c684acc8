import type { Chunk } from "@v1/document_pb";

/** Of a document's extracted text, in bytes of UTF-8. */
export interface Span {
  from: number;
  to: number;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function spanOf(chunk: Chunk): Span {
  return { from: Number(chunk.start), to: Number(chunk.end) };
}

/** What a chunk has of a span. Its text may begin with a table's header, which is not at its place: so it counts from the end. */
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

/** The text that a chunk adds to the one before it, cut where a mark begins and ends. */
export interface Piece {
  chunk: Chunk;
  before: string;
  marked: string;
  after: string;
}

/** Chunks as running text. What they share is there once; between them is white space, of which the length is known. */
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
