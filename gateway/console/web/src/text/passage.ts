import { unmarked } from "./marks";

/** The fields of a hit that say where it is from. */
export interface Source {
  document: string;
  displayName?: string;
  title?: string;
  headings?: string[];
}

export function nameOf({ displayName, title, document }: Source): string {
  return displayName || title || document.slice(document.lastIndexOf("/") + 1);
}

/** The name for end users, who know titles better than file names. Some programs give every file a placeholder title. */
export function titleOf(source: Source): string {
  return source.title && !/^untitled\b/i.test(source.title) ? source.title : nameOf(source);
}

/** The headings above a passage, without those that repeat the name that is shown or each other. */
export function trailOf({ headings = [] }: Source, name: string): string {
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
