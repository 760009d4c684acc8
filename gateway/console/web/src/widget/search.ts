import { element, fill } from "../text/dom";
import { isPlain } from "../text/excerpt";
import { renderMarkdown } from "../text/markdown";
import { highlight, markEnd, markStart, unmarked } from "../text/marks";
import { titleOf, trailOf, withoutHeadings } from "../text/passage";
import type { Hit } from "./api";
import { button, type Context, fileIcon, icon, note, opener, problem, progress, thumbs } from "./parts";
import { Suggestions } from "./suggestions";

export interface Found {
  hits?: Hit[];
  doubtful?: boolean;
  correctedQuery?: string;
  corrections?: { additional?: boolean }[];
}

/** The search box and its results. */
export class SearchView {
  readonly root: HTMLElement;
  readonly input: HTMLInputElement;
  private readonly status = element("div", { role: "status" });
  private readonly results = element("div");
  private readonly suggestions: Suggestions;
  private running = new AbortController();

  constructor(
    private readonly context: Context,
    /** Passes a query on to the chat, if there is one. */
    private readonly onAsk?: (query: string) => void,
  ) {
    const { labels } = context;
    this.input = element("input", {
      type: "search",
      ariaLabel: labels.search,
      placeholder: labels.searchPlaceholder,
      maxLength: 2000,
      dir: "auto",
      autocomplete: "off",
      oninput: () => this.input.value || void this.search(),
    });
    this.suggestions = new Suggestions(context, this.input, () => void this.search());
    const onsubmit = (event: Event): void => {
      event.preventDefault();
      void this.search();
    };
    const submit = element("button", { className: "icon primary", ariaLabel: labels.search }, icon("search"));
    this.root = element(
      "div",
      { className: "view search" },
      element("form", { className: "field", role: "search", onsubmit }, this.input, submit),
      this.suggestions.root,
      element("div", { className: "scroll" }, this.status, this.results),
    );
    void this.search();
  }

  stop(): void {
    this.running.abort();
    this.suggestions.close();
  }

  private async search(): Promise<void> {
    this.stop();
    this.running = new AbortController();
    const { signal } = this.running;
    const { api, labels, scope } = this.context;
    const query = this.input.value.trim();
    fill(this.results);
    fill(
      this.status,
      query ? progress(labels.searching) : element("p", { className: "hint" }, icon("search"), labels.searchHint),
    );
    if (!query) return;
    try {
      this.show(query, await api.call<Found>("SearchService/Search", { ...scope(), query }, signal));
    } catch (error) {
      if (!signal.aborted)
        fill(
          this.status,
          problem(labels, error, () => void this.search()),
        );
    }
  }

  private show(query: string, found: Found): void {
    const { hits = [], doubtful } = found;
    const { labels } = this.context;
    const { onAsk } = this;
    const caveat = hits.length === 0 ? labels.noResults : doubtful && labels.closestResults;
    fill(
      this.status,
      correctionNote(this.context, found),
      caveat ? note(caveat) : element("span", { className: "unseen" }, `${labels.results}: ${hits.length}`),
    );
    const rows = hits.map((hit) => element("li", {}, this.row(hit)));
    fill(
      this.results,
      onAsk &&
        button(
          "ask",
          () => onAsk(query),
          icon("chat"),
          element("b", {}, labels.askInstead),
          element("span", {}, query),
        ),
      rows.length > 0 && element("ol", { className: "hits", ariaLabel: labels.results }, ...rows),
      thumbs(this.context, query, hits[0]),
    );
  }

  private row(hit: Hit): HTMLElement {
    const text = element("span", {}, ...caption(hit, this.context.labels.page), snippetOf(hit));
    return opener(this.context, hit, "hit", fileIcon(hit.mediaType), text);
  }
}

/** The title of a hit's document, and the place in it. */
export function caption(hit: Hit, pageLabel: string): [HTMLElement, HTMLElement] {
  const name = titleOf(hit);
  const place = [trailOf(hit, name), hit.page && `${pageLabel} ${hit.page}`].filter(Boolean).join(" · ");
  return [element("b", { dir: "auto" }, name), element("small", { dir: "auto" }, place)];
}

const entities: Record<string, string> = {
  "<mark>": markStart,
  "</mark>": markEnd,
  "&lt;": "<",
  "&gt;": ">",
  "&amp;": "&",
  "&#34;": '"',
  "&#39;": "'",
};

/** The snippet as running text with marks. It is decoded here, since the page's policy may forbid parsing HTML. */
function snippetOf({ snippetHtml = "", headings, mediaType }: Hit): HTMLElement {
  const decoded = unmarked(snippetHtml).replace(/<\/?mark>|&#?\w+;/g, (entity) => entities[entity] ?? entity);
  let text = withoutHeadings(decoded, headings);
  if (!isPlain(mediaType)) {
    const prose = renderMarkdown(text);
    for (const block of prose.querySelectorAll("p, li, pre, br, tr")) block.after(" ");
    for (const cell of prose.querySelectorAll("td:not(:last-child), th:not(:last-child)")) cell.after(" · ");
    text = prose.textContent;
  }
  return highlight(element("span", { className: "snippet", dir: "auto" }, text));
}

/** Says which corrected query was searched, if any. */
export function correctionNote({ labels }: Context, { correctedQuery, corrections }: Found): HTMLElement | false {
  const label = corrections?.some((c) => c.additional) ? labels.alsoSearched : labels.corrected;
  return !!correctedQuery && note(`${label} `, element("b", {}, correctedQuery));
}
