import { type Child, element, webAddress } from "../text/dom";
import { fileType, icons } from "../text/icons";
import { clockRange, isRecording } from "../text/time";
import { type Api, ApiError, type Hit } from "./api";
import type { Labels } from "./labels";
import { sectionsOf } from "./sections";

/** What the views of one widget share. */
export interface Context {
  api: Api;
  labels: Labels;
  /** The fields that every search and question has. */
  scope(): Promise<{ knowledgeBase: string; filter: string }>;
  /** Whether searches ask only for the fields that the widget uses. A page's script may need the others. */
  wantsBriefHits(): boolean;
  /** Shows a hit in the viewer. */
  view(hit: Hit): void;
  /** Tells the page, which may cancel the event and open the document itself. */
  mayOpen(hit: Hit): boolean;
  /** Closes the panel, since a link may lead to a section of this page. */
  close(): void;
}

function outline(path: string, colour = "currentColor"): SVGElement {
  const namespace = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(namespace, "svg");
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("stroke", colour);
  svg.ariaHidden = "true";
  svg.appendChild(document.createElementNS(namespace, "path")).setAttribute("d", path);
  return svg;
}

export function icon(name: keyof typeof icons): SVGElement {
  return outline(icons[name]);
}

export function fileIcon(mediaType?: string): SVGElement {
  const type = fileType(mediaType);
  return outline(type.outline, type.colour);
}

export function button(className: string, onclick: () => void, ...children: Child[]): HTMLButtonElement {
  return element("button", { type: "button", className, onclick }, ...children);
}

export function iconButton(name: keyof typeof icons, label: string, onclick: () => void): HTMLButtonElement {
  return Object.assign(button("icon", onclick, icon(name)), { ariaLabel: label, title: label });
}

export function note(...children: Child[]): HTMLElement {
  return element("p", { className: "note" }, ...children);
}

export function progress(text: string): HTMLElement {
  return element("p", { className: "note progress" }, text);
}

/** A hit, and optionally the section of it that is meant. The default is the one that matches best. */
export type Target = Hit & { anchor?: string };

/** Says where in its document a hit is, by page or time. */
export function placeOf(labels: Labels, { page, time }: Pick<Hit, "page" | "time">): string {
  return clockRange(time) || (page ? `${labels.page} ${page}` : "");
}

/** Warns that a hit's text has a description by an LLM. */
export function generatedNote(labels: Labels, { figure }: Hit): HTMLElement | false {
  return !!figure?.descriptionStart && element("span", { className: "generated-label" }, labels.includesGenerated);
}

function anchorOf(hit: Target): string | undefined {
  if (hit.mediaType === "application/pdf" && hit.page) return `page=${hit.page}`;
  if (hit.time && isRecording(hit.mediaType)) return `t=${Math.floor(hit.time.startSeconds ?? 0)}`;
  return hit.anchor ?? sectionsOf(hit)[0]?.anchor;
}

/** The document's own address, with the section's anchor, the page of a PDF or the time in a recording. */
export function addressOf(hit: Target): string | undefined {
  const href = webAddress(hit.sourceUrl) ?? webAddress(hit.origin);
  const anchor = anchorOf(hit);
  return href && anchor && !href.includes("#") ? `${href}#${anchor}` : href;
}

/** A control that opens a hit: a link to the document's own address, or else a button for the viewer. */
export function opener(context: Context, hit: Target, className: string, ...children: Child[]): HTMLElement {
  const href = addressOf(hit);
  if (!href) {
    return button(className, () => (!hit.document || context.mayOpen(hit)) && context.view(hit), ...children);
  }
  const onclick = (event: MouseEvent): void => {
    if (!context.mayOpen(hit)) event.preventDefault();
    else if (!event.ctrlKey && !event.metaKey) context.close();
  };
  return element("a", { href, className, onclick, referrerPolicy: "same-origin" }, ...children);
}

/** The keys that open the search. */
export function shortcutHint(): HTMLElement {
  return element("kbd", { ariaHidden: "true" }, /Mac|iP/.test(navigator.platform) ? "⌘K" : "Ctrl K");
}

/** A dialog that also closes on a click outside it. */
export function modal(part: string, ariaLabel: string, ...children: Node[]): HTMLDialogElement {
  const dialog = element("dialog", { className: part, ariaLabel }, ...children);
  dialog.part.add(part);
  let pressedOutside = false; // a selection that is dragged out of the dialog also ends in a click on it
  dialog.addEventListener("pointerdown", ({ target }) => {
    pressedOutside = target === dialog;
  });
  dialog.addEventListener("click", ({ target }) => pressedOutside && target === dialog && dialog.close());
  return dialog;
}

/** Tells the end user what failed. The server's message is for the page's developer, in the browser's log. */
export function problem(labels: Labels, error: unknown, retry?: () => void): HTMLElement {
  console.error("Granary widget:", error);
  if (error instanceof ApiError && /^(CHAT_|LLM_TOKEN_LIMIT)/.test(error.reason)) {
    return element("p", { className: "problem", role: "alert" }, labels.chatClosed);
  }
  const texts: Record<string, string> = {
    resource_exhausted: labels.tooManyRequests,
    unauthenticated: labels.signedOut,
    not_found: labels.gone,
  };
  const text = (error instanceof ApiError && texts[error.code]) || labels.unavailable;
  return element("p", { className: "problem", role: "alert" }, text, retry && button("plain", retry, labels.retry));
}

/** What feedback needs of an answer. */
interface RatedAnswer {
  token?: string;
  standaloneQuestion?: string;
}

/** Thumbs up and down, which go into the knowledge base's feedback. `hit` is what the verdict is about. */
export function thumbs(
  { api, labels, scope }: Context,
  query: string,
  hit?: Hit,
  answer: RatedAnswer = {},
): HTMLElement {
  const status = element("span", { className: "note", role: "status" }, labels.rate);
  let sending = false;

  async function send(request: object, onSent: () => void): Promise<void> {
    if (sending) return;
    sending = true;
    try {
      await api.call("SearchService/GiveFeedback", { knowledgeBase: (await scope()).knowledgeBase, ...request });
      onSent();
    } catch (error) {
      status.replaceChildren(problem(labels, error));
    }
    sending = false;
  }

  function rate(thumb: HTMLElement, kind: string, asked: string): void {
    if (thumb.ariaPressed === "true") return;
    const about = hit?.document && { document: hit.document, chunk: hit.chunk ?? 0 };
    const feedback = { kind: `FEEDBACK_KIND_${kind}`, query: asked, ...about };

    // Under the same id, sharing adds the answer to this feedback instead of giving it twice.
    const requestId = crypto.getRandomValues(new Uint32Array(4)).join("-");
    const request = { feedback, requestId, answerToken: answer.token };
    const share = (): Promise<void> =>
      send({ ...request, shareAnswerToken: true }, () => {
        status.replaceChildren(labels.shared);
        thumb.focus();
      });

    void send(request, () => {
      for (const each of [up, down]) each.ariaPressed = String(each === thumb);
      status.replaceChildren(labels.thanks);
      if (thumb === down && answer.token) status.append(" ", button("plain", share, labels.share));
    });
  }

  const up = iconButton("up", labels.helpful, () => rate(up, "RIGHT", query));
  const down = iconButton("down", labels.notHelpful, () =>
    rate(down, hit ? "WRONG" : "MISSING", answer.standaloneQuestion ?? query),
  );
  up.ariaPressed = down.ariaPressed = "false";
  return element("div", { className: "thumbs" }, up, down, status);
}
