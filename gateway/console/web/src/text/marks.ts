import { element } from "./dom";

// Highlights and other nodes pass through the Markdown parser as Unicode noncharacters, which text has no use for.
export const markStart = "\uFDD0";
export const markEnd = "\uFDD1";
export const nodeMark = "\uFDD2";

/** Removes the characters that would pass for marks. */
export function unmarked(text: string): string {
  return text.replace(/[\uFDD0-\uFDEF]/g, "");
}

/** Replaces each text node below `root`, in document order. */
export function replaceText(root: Node, replace: (text: string) => (Node | string)[]): void {
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  const nodes: Text[] = [];
  while (walker.nextNode()) {
    nodes.push(walker.currentNode as Text);
  }
  for (const node of nodes) {
    node.replaceWith(...replace(node.data));
  }
}

/** Wraps the text between markStart and markEnd in <mark>, also across elements. */
export function highlight<T extends Node>(root: T): T {
  let inside = false;
  replaceText(root, (text) =>
    text.split(/([\uFDD0\uFDD1])/).flatMap((part) => {
      if (part === markStart || part === markEnd) {
        inside = part === markStart;
        return [];
      }
      return inside && part.trim() ? element("mark", {}, part) : part;
    }),
  );
  return root;
}

/** The fields of a hit that say what matches. Offsets count bytes of UTF-8. */
export interface Matched {
  text?: string;
  highlights?: { start?: number; end?: number }[];
}

/** Returns a range of a hit's text, with markStart and markEnd around each match. */
export function markedText({ text, highlights = [] }: Matched, from = 0, to = Infinity): string {
  const bytes = new TextEncoder().encode(text).subarray(0, to);
  const part = (start: number, end?: number): string => unmarked(new TextDecoder().decode(bytes.subarray(start, end)));
  let marked = "";
  let at = from;
  for (const { start = 0, end = 0 } of highlights) {
    if (end > at && start < to) {
      marked += part(at, start) + markStart + part(Math.max(at, start), end) + markEnd;
      at = end;
    }
  }
  return marked + part(at);
}
