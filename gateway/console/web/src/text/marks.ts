import { element } from "./dom";

// Highlights and citations pass through the Markdown parser as Unicode noncharacters, which text has no use for.
export const markStart = "\uFDD0";
export const markEnd = "\uFDD1";
export const citationMark = "\uFDD2";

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
