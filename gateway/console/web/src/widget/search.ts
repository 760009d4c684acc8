import { element, fill } from "../text/dom";
import { highlight } from "../text/marks";
import { titleOf } from "../text/passage";
import type { Hit } from "./api";
import { button, type Context, fileIcon, icon, note, opener, problem, progress, shortcutHint, thumbs } from "./parts";
import { pagesOf, type Section, snippetOf } from "./sections";
import { Typing } from "./typing";

export interface Found {
  hits?: Hit[];
  doubtful?: boolean;
  correctedQuery?: string;
  corrections?: { additional?: boolean }[];
}

/** More hits than are shown, since several can be from one section. */
const retrieval = { topN: 20, maxPerDocument: 6 };

/** The search box, a combobox whose options are the results. */
export class SearchView {
  readonly root: HTMLElement;
  readonly input: HTMLInputElement;
  /** Passes a query on to the chat, if there is one. */
  onAsk?: (query: string) => void;
  private readonly status = element("div", { role: "status" });
  private readonly list = element("div", { id: "results", role: "listbox" });
  private readonly footer = element("div");
  private readonly typing = new Typing((interim) => void this.search(interim));
  private running = new AbortController();
  private options: HTMLElement[] = [];
  private active = 0;
  /** The query that was last sent, and the one that Enter takes the results to be for. */
  private sent?: string;
  private shown?: string;

  constructor(private readonly context: Context) {
    const { labels } = context;
    this.list.ariaLabel = labels.results;
    this.input = element("input", {
      type: "search",
      role: "combobox",
      ariaAutoComplete: "list",
      ariaLabel: labels.search,
      placeholder: labels.searchPlaceholder,
      maxLength: 2000,
      dir: "auto",
      autocomplete: "off",
      // One Latin letter is not worth a call.
      oninput: () => (/^\w?$/.test(this.query) ? this.clear() : this.typing.keyPressed()),
      onkeydown: (event) => this.navigate(event),
    });
    this.input.setAttribute("aria-controls", this.list.id);
    this.root = element(
      "div",
      { className: "view search" },
      element("div", { className: "field", role: "search" }, icon("search"), this.input, shortcutHint()),
      element("div", { className: "scroll" }, this.status, this.list, this.footer),
    );
    this.clear();
  }

  stop(): void {
    this.running.abort();
    this.typing.cancel();
  }

  private get query(): string {
    return this.input.value.trim();
  }

  /** Replaces the results with a message. */
  private clear(message?: HTMLElement): void {
    this.stop();
    this.sent = this.shown = undefined;
    fill(this.status, message ?? element("p", { className: "hint" }, icon("search"), this.context.labels.searchHint));
    fill(this.footer);
    this.setOptions([], 0);
  }

  private navigate(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const count = this.options.length;
    if (event.isComposing || !((step && count) || event.key === "Enter")) return;
    event.preventDefault();
    if (step) {
      this.shown = this.query; // the user chooses among these, also if newer results are due
      this.activate((this.active + step + count) % count);
      this.options[this.active]?.scrollIntoView({ block: "nearest" });
    } else if (this.shown === this.query) {
      this.options[this.active]?.click();
    } else {
      void this.search(false);
    }
  }

  /** An interim search leaves out the unfinished word, and does not count in analytics. */
  private async search(interim: boolean): Promise<void> {
    const query = interim ? this.input.value.replace(/\s\S*$/, "").trim() : this.query;
    if (!query || query === this.sent) return;
    this.stop();
    this.running = new AbortController();
    this.sent = query;
    const { signal } = this.running;
    const { api, labels, scope } = this.context;
    if (this.options.length === 0) fill(this.status, progress(labels.searching));
    try {
      const request = { ...(await scope()), query, retrieval, asYouType: true, trial: interim };
      this.show(query, await api.call<Found>("SearchService/Search", request, signal));
    } catch (error) {
      if (!signal.aborted) this.clear(problem(labels, error, () => void this.search(false)));
    }
  }

  private show(query: string, found: Found): void {
    const { hits = [], doubtful = false } = found;
    const { labels } = this.context;
    const pages = pagesOf(hits, doubtful, query);
    const caveat = pages.length === 0 ? labels.noResults : doubtful && labels.closestResults;
    this.shown = query;
    fill(
      this.status,
      pages.length > 0 && correctionNote(this.context, found),
      caveat ? note(caveat) : element("span", { className: "unseen" }, `${labels.results}: ${pages.flat().length}`),
    );
    const text = [icon("chat"), element("b", {}, labels.askInstead), element("span", {}, query)];
    const ask = this.onAsk ? [button("ask", () => this.onAsk?.(this.query), ...text)] : [];
    this.setOptions([...ask, ...pages.map((page) => this.group(page))], pages.length && ask.length);
    fill(this.footer, thumbs(this.context, query, pages[0]?.[0]?.hit));
  }

  private setOptions(children: HTMLElement[], active: number): void {
    fill(this.list, ...children);
    this.options = [...this.list.querySelectorAll<HTMLElement>(".ask, .hit")];
    for (const [i, option] of this.options.entries()) {
      Object.assign(option, { id: `result-${i}`, role: "option", tabIndex: -1, onmousemove: () => this.activate(i) });
    }
    this.list.hidden = children.length === 0;
    this.list.parentElement?.scrollTo(0, 0);
    this.input.ariaExpanded = String(children.length > 0);
    this.activate(active);
  }

  private activate(index: number): void {
    this.active = index;
    for (const [i, option] of this.options.entries()) option.ariaSelected = String(i === index);
    this.input.setAttribute("aria-activedescendant", this.options[index]?.id ?? "");
  }

  private group(sections: Section[]): HTMLElement {
    const { hit } = sections[0] as Section;
    const title = titleOf(hit);
    const label = element("p", { className: "label", ariaHidden: "true" }, fileIcon(hit.mediaType), title);
    return element("div", { role: "group", ariaLabel: title }, label, ...sections.map((each) => this.row(each)));
  }

  private row(section: Section): HTMLElement {
    const { hit, heading, anchor } = section;
    const page = hit.page && `${this.context.labels.page} ${hit.page}`;
    const place = [heading, page].filter(Boolean).join(" · ");
    const snippet = element("span", { className: "snippet", dir: "auto" }, snippetOf(section));
    const name = place && element("b", { dir: "auto" }, place);
    return highlight(opener(this.context, { ...hit, anchor }, "hit", name, snippet));
  }
}

/** Says which corrected query was searched, if any. */
export function correctionNote({ labels }: Context, { correctedQuery, corrections }: Found): HTMLElement | false {
  const label = corrections?.some((c) => c.additional) ? labels.alsoSearched : labels.corrected;
  return !!correctedQuery && note(`${label} `, element("b", {}, correctedQuery));
}
