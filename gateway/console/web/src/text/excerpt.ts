import { element } from "./dom";
import { renderMarkdown } from "./markdown";
import { highlight, markEnd, markStart, unmarked } from "./marks";

/** Whether a format's extracted text is shown as it is. That of the others is Markdown. */
export function isPlain(mediaType = ""): boolean {
  return /^text\/(plain|x-)|json|yaml|\/xml|script/.test(mediaType);
}

/** Renders a part of a document's extracted text for reading, with the cited passage marked. */
export function renderExcerpt(before: string, cited: string, after: string, mediaType?: string): HTMLElement {
  return renderMarked(unmarked(before) + (cited && marked(unmarked(cited))) + unmarked(after), mediaType);
}

/** Renders extracted text that has marks. */
export function renderMarked(text: string, mediaType?: string): HTMLElement {
  if (isPlain(mediaType)) {
    return highlight(element("div", { className: "prose lines", dir: "auto" }, text));
  }
  const prose = renderMarkdown(text);
  prose.classList.toggle("extracted", mediaType !== "text/markdown");
  return highlight(prose);
}

/** Puts the marks inside the Markdown syntax that a passage starts and ends with, so that it keeps its meaning. */
function marked(passage: string): string {
  const start = /^(?:```.*\n|\d+[.)] |[\s#>|*+_-])*/.exec(passage)?.[0].length ?? 0;
  let end = passage.length;
  while (end > start && /[\s|`*_-]/.test(passage.charAt(end - 1))) end--;
  return passage.slice(0, start) + markStart + passage.slice(start, end) + markEnd + passage.slice(end);
}
