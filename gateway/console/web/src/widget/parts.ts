import { type Child, element, externalLink, webAddress } from "../text/dom";
import { fileType, icons } from "../text/icons";
import { type Api, ApiError, type Hit } from "./api";
import type { Labels } from "./labels";

/** What the views of one widget share. */
export interface Context {
  api: Api;
  labels: Labels;
  /** The fields that every search and question has. */
  scope(): { knowledgeBase: string; filter: string };
  /** Shows a hit in the viewer. */
  view(hit: Hit): void;
  /** Tells the page, which may cancel the event and open the document itself. */
  mayOpen(hit: Hit): boolean;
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

/** A control that opens a hit: a link to the document's own address, or else a button for the viewer. */
export function opener(context: Context, hit: Hit, className: string, ...children: Child[]): HTMLElement {
  const href = webAddress(hit.sourceUrl) ?? webAddress(hit.origin);
  if (!href) {
    return button(className, () => context.mayOpen(hit) && context.view(hit), ...children);
  }
  const page = hit.mediaType === "application/pdf" && hit.page && !href.includes("#") ? `#page=${hit.page}` : "";
  const link = externalLink(href + page, ...children);
  return Object.assign(link, { className, onclick: () => context.mayOpen(hit) });
}

/** Tells the end user what failed. The server's message is for the page's developer, in the browser's log. */
export function problem(labels: Labels, error: unknown, retry?: () => void): HTMLElement {
  console.error("Granary widget:", error);
  const texts: Record<string, string> = {
    resource_exhausted: labels.tooManyRequests,
    unauthenticated: labels.signedOut,
    not_found: labels.gone,
  };
  const text = (error instanceof ApiError && texts[error.code]) || labels.unavailable;
  return element("p", { className: "problem", role: "alert" }, text, retry && button("plain", retry, labels.retry));
}

/** Thumbs up and down, which go into the knowledge base's feedback. `hit` is what the verdict is about. */
export function thumbs({ api, labels, scope }: Context, query: string, hit?: Hit): HTMLElement {
  const status = element("span", { className: "note", role: "status" }, labels.rate);
  let sending = false;
  const thumb = (name: "up" | "down", label: string, kind: string): HTMLButtonElement => {
    const self = iconButton(name, label, async () => {
      if (sending || self.ariaPressed === "true") return;
      sending = true;
      const about = hit && { document: hit.document, chunk: hit.chunk ?? 0 };
      const feedback = { kind: `FEEDBACK_KIND_${kind}`, query, ...about };
      try {
        await api.call("SearchService/GiveFeedback", { knowledgeBase: scope().knowledgeBase, feedback });
        for (const each of both) each.ariaPressed = String(each === self);
        status.replaceChildren(labels.thanks);
      } catch (error) {
        status.replaceChildren(problem(labels, error));
      }
      sending = false;
    });
    return Object.assign(self, { ariaPressed: "false" });
  };
  const both = [thumb("up", labels.helpful, "RIGHT"), thumb("down", labels.notHelpful, hit ? "WRONG" : "MISSING")];
  return element("div", { className: "thumbs" }, ...both, status);
}
