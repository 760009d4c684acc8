import { element, fill } from "../text/dom";
import { highlight } from "../text/marks";
import { titleOf } from "../text/passage";
import { excessOf, isComposing } from "../text/question";
import { ApiError, type Hit } from "./api";
import { figureOf } from "./figures";
import {
  button,
  type Context,
  fileIcon,
  generatedNote,
  icon,
  note,
  opener,
  placeOf,
  problem,
  progress,
  shortcutHint,
  thumbs,
} from "./parts";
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
/** A search for each key must be quick, and must not use up the tenant's vector operations. */
const interimRetrieval = { ...retrieval, mode: "SEARCH_MODE_KEYWORD", rerank: false };
/** What the results show, and what a page needs to open one in the event granary-open. */
const fields = [
  ...["displayName", "title", "headings", "text", "highlights", "sections", "mediaType", "figure", "time", "parts"],
  ...["version", "chunk", "start", "end", "page", "sourceUrl", "origin", "metadata", "record"],
];

/** The search box, a combobox whose options are the results. */
export class SearchView {
  readonly root: HTMLElement;
  readonly input: HTMLInputElement;
  /** Passes a query on to the chat, if there is one. */
  onAsk?: (query: string) => void;
  private readonly status = element("div", { role: "status" });
  private readonly list = element("div", { id: "results", role: "listbox" });
  private readonly footer = element("div");
  private readonly typing = new Typing((interim) => this.search(interim));
  private running = new AbortController();
  private options: HTMLElement[] = [];
  private active = 0;
  /** The query of the newest search, if that is a full one. */
  private sent?: string;
  /** The query that Enter takes the results to be for. */
  private shown?: string;
  /** Searches are numbered as they start. A response is shown only if its number is above `outdated`. */
  private started = 0;
  private outdated = 0;
  /** The user is choosing among the results for the current query, so they must stay. */
  private choosing = false;

  constructor(private readonly context: Context) {
    const { labels } = context;
    this.list.ariaLabel = labels.results;
    this.input = element("input", {
      type: "search",
      role: "combobox",
      ariaAutoComplete: "list",
      ariaLabel: labels.search,
      placeholder: labels.searchPlaceholder,
      dir: "auto",
      autocomplete: "off",
      oninput: () => this.onInput(),
      onkeydown: (event) => this.navigate(event),
      onblur: () => this.keepResults(),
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
    this.running = new AbortController();
    this.typing.cancel();
    this.sent = undefined;
  }

  private get query(): string {
    return this.input.value.trim();
  }

  private onInput(): void {
    this.choosing = false;
    if (/^\w?$/.test(this.query)) {
      this.clear(); // one Latin letter is not worth a call
    } else if (excessOf(this.query) > 0) {
      this.clear(element("p", { className: "hint" }, `${this.context.labels.tooLong} ${excessOf(this.query)}`));
    } else {
      this.typing.keyPressed();
    }
  }

  /** Keeps the full search from replacing the results of the same query under the user's cursor. */
  private keepResults(): void {
    this.choosing ||= this.shown === this.query;
  }

  /** Passes the query to the chat. The full search that is still due would cost a call for results that nobody sees. */
  private askInstead(): void {
    this.typing.cancel();
    this.onAsk?.(this.query);
  }

  /** Replaces the results with a message. */
  private clear(message?: HTMLElement): void {
    this.stop();
    this.shown = undefined;
    fill(this.status, message ?? element("p", { className: "hint" }, icon("search"), this.context.labels.searchHint));
    fill(this.footer);
    this.setOptions([], 0);
  }

  private navigate(event: KeyboardEvent): void {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const count = this.options.length;
    if (isComposing(event) || !((step && count) || event.key === "Enter")) return;
    event.preventDefault();
    if (step) {
      this.keepResults();
      this.shown = this.query; // the user chooses among these, also if newer results are due
      this.activate((this.active + step + count) % count);
      this.options[this.active]?.scrollIntoView({ block: "nearest" });
    } else if (this.shown === this.query) {
      this.options[this.active]?.click();
    } else {
      this.typing.finish();
    }
  }

  /**
   * An interim search matches keywords only, and does not count in analytics. Earlier searches are not aborted, so
   * that results keep coming when keys are faster than the network.
   */
  private async search(interim: boolean): Promise<void> {
    const text = this.input.value.trimStart(); // a final space tells the server that the last word is complete
    if (!text || text === this.sent) return;
    this.sent = interim ? undefined : text;

    const turn = ++this.started;
    const { signal } = this.running;
    const { labels, scope } = this.context;
    const isWanted = (): boolean => !signal.aborted && turn > this.outdated && !this.choosing;
    if (this.options.length === 0) fill(this.status, progress(labels.searching));

    try {
      const request = {
        ...(await scope()),
        query: text,
        retrieval: interim ? interimRetrieval : retrieval,
        asYouType: true,
        trial: interim,
      };
      const found = await this.fetch(request, signal);
      if (isWanted() && this.show(text.trim(), found, interim)) this.outdated = turn;
    } catch (error) {
      // The full search that follows an interim one reports a lasting problem.
      const isLast = !interim && turn === this.started;
      if (isWanted() && isLast) this.clear(problem(labels, error, () => this.typing.finish()));
    }
  }

  private async fetch(request: object, signal: AbortSignal): Promise<Found> {
    const send = (body: object): Promise<Found> => this.context.api.call("SearchService/Search", body, signal);
    if (!this.context.wantsBriefHits()) return send(request);

    try {
      return await send({ ...request, fields });
    } catch (error) {
      // During an upgrade, the request may reach a node that does not know this option.
      if (error instanceof ApiError && error.message.includes('unknown field "fields"')) return send(request);
      throw error;
    }
  }

  /** Shows a response and returns true, unless it is an interim one without results: the full search may find some. */
  private show(query: string, found: Found, interim: boolean): boolean {
    const { hits = [], doubtful = false } = found;
    const { labels } = this.context;
    const pages = pagesOf(hits, doubtful, query);
    if (interim && pages.length === 0) return false;

    const caveat = pages.length === 0 ? labels.noResults : doubtful && labels.closestResults;
    this.shown = query;
    fill(
      this.status,
      pages.length > 0 && correctionNote(this.context, found),
      caveat ? note(caveat) : element("span", { className: "unseen" }, `${labels.results}: ${pages.flat().length}`),
    );
    const text = [icon("chat"), element("b", {}, labels.askInstead), element("span", {}, query)];
    const ask = this.onAsk ? [button("ask", () => this.askInstead(), ...text)] : [];
    this.setOptions([...ask, ...pages.map((page) => this.group(page))], pages.length && ask.length);
    fill(this.footer, thumbs(this.context, query, pages[0]?.[0]?.hit));
    return true;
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
    const { labels } = this.context;
    const place = [heading, placeOf(labels, hit)].filter(Boolean).join(" · ");
    const snippet = element("span", { className: "snippet", dir: "auto" }, snippetOf(section));
    const name = place && element("b", { dir: "auto" }, place);
    const parts = [name, figureOf(this.context, hit, true), generatedNote(labels, hit), snippet];
    return highlight(opener(this.context, { ...hit, anchor }, "hit", ...parts));
  }
}

/** Says which corrected query was searched, if any. */
export function correctionNote({ labels }: Context, { correctedQuery, corrections }: Found): HTMLElement | false {
  const label = corrections?.some((c) => c.additional) ? labels.alsoSearched : labels.corrected;
  return !!correctedQuery && note(`${label} `, element("b", {}, correctedQuery));
}
