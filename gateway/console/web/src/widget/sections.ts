import { renderMarkdown } from "../text/markdown";
import { markedText, markStart, unmarked } from "../text/marks";
import type { Hit } from "./api";

/** The part of a hit below one heading. Its texts are plain, with marks around matches. */
export interface Section {
  hit: Hit;
  heading: string;
  body: string;
  anchor: string;
  /** The number of different words that match. */
  matches: number;
}

/** A hit must reach this share of the best score. One without a matching word needs the higher one. */
const cutoff = { withWords: 0.6, withoutWords: 0.9 };
const maxPages = 5;
const maxSections = 4;

/** What site generators add to Markdown: ids of headings, admonitions, comments, and lines of tags. */
const extensions = /\s*\{#\S+\}\s*$|^ *(:::|!!! ).*|\[![A-Z]+\]|<!--.*?-->|^ *(<\/?\w+( [^<>]*)?> *)+$/gm;

function isMarkdown({ mediaType = "" }: Hit): boolean {
  return /markdown|ipynb/.test(mediaType);
}

/** Removes Markdown syntax, also that which the start or end of a chunk has cut through. */
function plainText(text: string, hit: Hit): string {
  if (!isMarkdown(hit)) {
    return text
      .replace(/^\s*[-•] /gm, "")
      .replace(/\s+/g, " ")
      .trim();
  }
  const prose = renderMarkdown(text.replace(extensions, ""));
  for (const block of prose.querySelectorAll("p, li, pre, br, tr")) block.after(" ");
  for (const list of prose.querySelectorAll("ul, ol")) list.before(" ");
  for (const cell of prose.querySelectorAll("td:not(:last-child), th:not(:last-child)")) cell.after(" · ");
  return prose.textContent
    .replace(/(?<!\w)\[([^\]]+)\](\[[^\]]*\]|\([^)]*\))/g, "$1")
    .replace(/\|.*\|.*\|/g, (row) => row.replace(/\|([\s:|-]*\|)?/g, " · "))
    .replace(/\*\*|`/g, "")
    .replace(/\s+/g, " ")
    .trim();
}

/** The anchor that GitHub and most site generators give a Markdown heading. */
function slugOf(heading: string): string {
  return encodeURIComponent(
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{M}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

function countMatches(text: string): number {
  return new Set(text.toLowerCase().match(/\uFDD0[^\uFDD1]*/g)).size;
}

/** Splits a hit at its headings, and returns the sections that have text, the best match first. */
export function sectionsOf(hit: Hit): Section[] {
  const { sections = [{}], headings = [], mediaType } = hit;
  const all = sections.map(({ start = 0, bodyStart = 0, anchor }, i) => {
    const heading = plainText(
      markedText(hit, start, bodyStart) || `${isMarkdown(hit) ? "# " : ""}${unmarked(headings.at(-1) ?? "")}`,
      hit,
    );
    const body = plainText(markedText(hit, bodyStart, sections[i + 1]?.start), hit);
    anchor ??= mediaType === "text/markdown" ? slugOf(heading) : "";
    return { hit, heading, body, anchor, matches: countMatches(heading + body) };
  });
  // A matching heading that only has subsections shows the start of the first one.
  for (const [i, section] of all.entries()) {
    if (section.matches > 0) section.body ||= all.slice(i).find(({ body }) => body)?.body ?? "";
  }
  return all
    .filter(({ body }) => body)
    .sort((a, b) => b.matches - a.matches || countMatches(b.heading) - countMatches(a.heading));
}

/** Groups the hits that are worth showing by page, with each section once. */
export function pagesOf(hits: Hit[], doubtful: boolean, query: string): Section[][] {
  const best = hits[0]?.score ?? 0;
  const words = query.split(/\s+/).length;
  // If the server doubts all hits, only those with most of the query's words are left.
  const needed = doubtful ? Math.floor(words / 2) + 1 : 0;
  const pages = new Map<string, Section[]>();
  for (const hit of hits) {
    const sections = sectionsOf(hit);
    const matches = sections[0]?.matches ?? -1;
    // An unpopular hit comes later, but is no worse a match.
    const relevance = (hit.score ?? 0) / (hit.parts?.popularity ?? 1);
    if (matches < needed || relevance < best * (matches ? cutoff.withWords : cutoff.withoutWords)) continue;
    const page = pages.get(hit.document) ?? [];
    pages.set(hit.document, page);
    for (const section of matches ? sections.filter((each) => each.matches === matches) : sections.slice(0, 1)) {
      if (!page.some((other) => isSame(other, section))) page.push(section);
    }
  }
  // A section whose heading has the whole query leads its page.
  const leads = ({ heading }: Section): number => Number(countMatches(heading) >= words);
  return [...pages.values()]
    .slice(0, maxPages)
    .map((page) => page.sort((a, b) => leads(b) - leads(a)).slice(0, maxSections));
}

function isSame(a: Section, b: Section): boolean {
  // Each figure and each time is a result of its own, also below one heading.
  if (a.hit.figure?.id !== b.hit.figure?.id || a.hit.time?.startSeconds !== b.hit.time?.startSeconds) return false;
  if (a.anchor || b.anchor) return a.anchor === b.anchor;
  return unmarked(a.heading) === unmarked(b.heading) && (a.heading !== "" || a.hit.page === b.hit.page);
}

/** Characters of a snippet before its first match, and in all. */
const lead = 40;
const span = 160;

/** The part of a section's text that has the most matches. */
export function snippetOf({ body }: Section): string {
  const density = (at: number): number => countMatches(body.slice(at, at + span - lead));
  const starts = [...body.matchAll(new RegExp(markStart, "g"))].map(({ index }) => index);
  const at = starts.sort((a, b) => density(b) - density(a))[0] ?? 0;
  if (at <= lead) return body;
  const before = body.slice(at - lead, at);
  const sentence = /^.*(?:[.!?] |。)(.*)$/.exec(before)?.[1];
  return (sentence ?? `… ${before.replace(/^\S* |^[\uDC00-\uDFFF]/, "")}`) + body.slice(at);
}
