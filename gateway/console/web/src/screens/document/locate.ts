import type { Chunk } from "@v1/document_pb";
import { textOf } from "./text";

// The server and the browser read a PDF with different programs, and the server keeps no
// coordinates. So a chunk is found on its page by its letters and digits, which both agree on.

/** A run of this many letters that both texts have is taken for the same place. */
const SEED = 12;
/** How far runs of one passage may lie off each other: a page's header, a footnote. */
const DRIFT = 200;
/** A run this long counts wherever it is: columns may be read in another order. */
const CERTAIN = 60;

/** A text without all that two readers differ in: spaces, hyphens, accents, ligatures. */
export function lettersOf(text: string): string {
  return text
    .normalize("NFKD")
    .toUpperCase()
    .replace(/[^\p{L}\p{N}]/gu, "");
}

/** Letters that a passage has at `from` and a page at `at`. */
export interface Run {
  from: number;
  at: number;
  length: number;
}

function longestRun(page: string, passage: string, from: number): Run | undefined {
  const seed = passage.slice(from, from + SEED);
  let best: Run | undefined;
  for (let at = page.indexOf(seed); at >= 0; at = page.indexOf(seed, at + 1)) {
    let length = seed.length;
    while (from + length < passage.length && page[at + length] === passage[from + length]) length++;
    if (!best || length > best.length) best = { from, at, length };
  }
  return best;
}

/** Finds what a page has of a passage, which may begin on a page before or end on a later one. Both are letters. */
function locate(page: string, passage: string, beginsBefore: boolean): Run[] {
  const whole = passage && !beginsBefore ? page.indexOf(passage) : -1;
  if (whole >= 0) return [{ from: 0, at: whole, length: passage.length }];
  const runs: Run[] = [];
  for (let from = 0; from + SEED <= passage.length; ) {
    const run = longestRun(page, passage, from);
    if (run) runs.push(run);
    from += run?.length ?? 1;
  }
  const shift = (run: Run) => run.at - run.from;
  const anchor = runs.toSorted((a, b) => b.length - a.length)[0];
  if (!anchor || anchor.length < Math.min(2 * SEED, page.length)) return [];
  const found = runs.filter((run) => run.length >= CERTAIN || Math.abs(shift(run) - shift(anchor)) <= DRIFT);
  // What comes from the page before stands at the top. Else the page only repeats some words of it.
  return beginsBefore && !found.some((run) => run.at <= DRIFT) ? [] : found;
}

export function runsOf({ page, letters }: { page: number; letters: string }, chunk: Chunk): Run[] {
  return locate(letters, lettersOf(textOf(chunk)), chunk.page < page);
}

/** Whether the page lacks the end of a passage of so many letters. */
export function goesOn(letters: number, runs: Run[]): boolean {
  const last = runs.at(-1);
  return last !== undefined && letters - last.from - last.length >= 2 * SEED;
}
