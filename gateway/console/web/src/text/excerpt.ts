import { element } from "./dom";
import { renderMarkdown } from "./markdown";
import { highlight, markEnd, markStart, replaceText, unmarked } from "./marks";

/** The server starts the paragraph of a figure's description with this. */
const descriptionMark = "[AI-generated description] ";
export const generatedLabel = "AI-generated description";

/** Whether a format's extracted text is shown as it is. That of the others is Markdown. */
export function isPlain(mediaType = ""): boolean {
  return /^text\/(plain|x-)|json|yaml|\/xml|script/.test(mediaType);
}

/** Renders a part of a document's extracted text for reading, with the cited passage marked. */
export function renderExcerpt(
  before: string,
  cited: string,
  after: string,
  mediaType?: string,
  label?: string,
): HTMLElement {
  return renderMarked(unmarked(before) + (cited && marked(unmarked(cited))) + unmarked(after), mediaType, label);
}

/** Renders extracted text that has marks. `label` is shown above a generated description. */
export function renderMarked(text: string, mediaType?: string, label = generatedLabel): HTMLElement {
  if (isPlain(mediaType)) {
    return highlight(element("div", { className: "prose lines", dir: "auto" }, text));
  }
  const prose = renderMarkdown(text);
  prose.classList.toggle("extracted", mediaType !== "text/markdown");
  highlight(prose);
  for (const paragraph of prose.querySelectorAll("p")) {
    if (paragraph.textContent.startsWith(descriptionMark)) labelDescription(paragraph, label);
  }
  return prose;
}

/** Replaces the mark of a description, which highlights may have split into several nodes, by a label. */
function labelDescription(paragraph: HTMLElement, label: string): void {
  let left = descriptionMark.length;
  replaceText(paragraph, (text) => {
    const rest = text.slice(left);
    left -= text.length - rest.length;
    return [rest];
  });
  paragraph.classList.add("generated");
  paragraph.prepend(element("span", { className: "generated-label" }, `${label} `));
}

/** Puts the marks inside the Markdown syntax that a passage starts and ends with, so that it keeps its meaning. */
function marked(passage: string): string {
  const start = /^(?:```.*\n|\d+[.)] |[\s#>|*+_-])*/.exec(passage)?.[0].length ?? 0;
  let end = passage.length;
  while (end > start && /[\s|`*_-]/.test(passage.charAt(end - 1))) end--;
  return passage.slice(0, start) + markStart + passage.slice(start, end) + markEnd + passage.slice(end);
}
