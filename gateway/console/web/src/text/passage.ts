import { isPlain } from "./excerpt";
import { renderMarkdown } from "./markdown";
import { unmarked } from "./marks";

/** The fields of a hit that say where it is from. */
export interface Source {
  document: string;
  displayName?: string;
  title?: string;
  headings?: string[];
  mediaType?: string;
}

/** Removes the links, emphasis and anchor that the heading of a Markdown file may have. */
function plainHeading(heading: string, mediaType?: string): string {
  if (mediaType !== "text/markdown") return heading;
  const bare = heading.replace(/\{:? ?#[\w.:-]+ ?\}$|<a (?:name|id)=[^<>]*>|<\/a>/g, "");
  return renderMarkdown(`# ${bare}`).textContent.trim() || heading;
}

export function nameOf({ displayName, title, document }: Source): string {
  return displayName || title || document.slice(document.lastIndexOf("/") + 1);
}

/** The name for end users, who know titles better than file names. Some programs give every file a placeholder title. */
export function titleOf(source: Source): string {
  return source.title && !/^untitled\b/i.test(source.title)
    ? plainHeading(source.title, source.mediaType)
    : nameOf(source);
}

/** The headings above a passage, without those that repeat the name that is shown or each other. */
export function trailOf(source: Source, name: string): string {
  const headings = (source.headings ?? []).map((heading) => plainHeading(heading, source.mediaType));
  return headings.filter((heading, i) => heading !== (headings[i - 1] ?? name)).join(" › ");
}

/** Removes the heading lines that a passage starts with, since its trail shows them. */
export function withoutHeadings(text: string, headings: string[] = []): string {
  if (headings.length === 0) {
    return text; // in plain text, # starts no heading
  }
  const lines = text.split("\n");
  const bare = (line: string): string => line.replace(/^#{1,6} +/, "");
  const first = lines.findIndex((line) => line.trim() && !headings.includes(unmarked(bare(line)).trim()));
  return lines.slice(Math.max(0, first)).join("\n");
}

const openingLength = 80;

/** The first words of a passage, without markup. */
export function openingOf(passage: Source & { text: string }): string {
  const text = isPlain(passage.mediaType) ? passage.text : bodyText(passage);
  const characters = [...text.replace(/\s+/g, " ").trim()];
  return characters.slice(0, openingLength).join("") + (characters.length > openingLength ? "…" : "");
}

/** The words of a passage without its headings, and without the front matter above the document's title. */
function bodyText(passage: Source & { text: string }): string {
  const prose = renderMarkdown(passage.text);
  for (const part of prose.querySelectorAll("p, li, th, td, br, pre")) part.append(" ");

  const blocks = [...prose.children];
  const title = blocks.findIndex((block) => block.textContent.trim() === titleOf(passage));
  const body = blocks.slice(title + 1).filter((block) => !block.matches(".heading"));
  return body.map((block) => block.textContent).join("");
}
