import { element, fill } from "../text/dom";
import { type Context, icon } from "./parts";

/** Each request counts towards the token's rate limit, so it waits for a pause in typing. */
const pauseMs = 200;
const longestQuery = 256;

/** Makes a search field a combobox of the titles and headings that complete what is typed. */
export class Suggestions {
  readonly root: HTMLElement;
  private running = new AbortController();
  private active = -1;

  constructor(
    private readonly context: Context,
    private readonly input: HTMLInputElement,
    private readonly onChoose: () => void,
  ) {
    this.root = element("div", { id: "suggestions", role: "listbox", ariaLabel: context.labels.suggestions });
    this.root.onmousedown = (event) => event.preventDefault(); // the field keeps the focus
    Object.assign(input, { role: "combobox", ariaAutoComplete: "list" }).setAttribute("aria-controls", this.root.id);
    input.addEventListener("input", () => this.schedule());
    input.addEventListener("keydown", (event) => this.navigate(event));
    input.addEventListener("blur", () => this.close());
    this.close();
  }

  close(): void {
    this.running.abort();
    this.show([]);
  }

  private schedule(): void {
    this.running.abort();
    this.activate(-1);
    const query = this.input.value.trim();
    if (query.length < 2 || query.length > longestQuery) {
      this.close();
      return;
    }
    this.running = new AbortController();
    const { signal } = this.running;
    setTimeout(() => signal.aborted || void this.load(query, signal), pauseMs);
  }

  private async load(query: string, signal: AbortSignal): Promise<void> {
    const { api, scope } = this.context;
    type Response = { suggestions?: { text: string; kind: string }[] };
    // The field works without suggestions, and a search reports the same failure.
    const { suggestions = [] } = await api
      .call<Response>("SearchService/Suggest", { ...scope(), query, limit: 6 }, signal)
      .catch((): Response => ({}));
    if (!signal.aborted) {
      this.show([...new Set(suggestions.map(({ text }) => text))]);
    }
  }

  private show(texts: string[]): void {
    const option = (text: string, i: number): HTMLElement =>
      element("div", { id: `suggestion-${i}`, role: "option", onclick: () => this.choose(text) }, icon("search"), text);
    fill(this.root, ...texts.map(option));
    this.root.hidden = texts.length === 0;
    this.input.ariaExpanded = String(texts.length > 0);
    this.activate(-1);
  }

  private activate(index: number): void {
    this.active = index;
    for (const [i, option] of [...this.root.children].entries()) {
      option.ariaSelected = String(i === index);
    }
    this.input.setAttribute("aria-activedescendant", this.root.children[index]?.id ?? "");
  }

  private navigate(event: KeyboardEvent): void {
    const options = this.root.children;
    const chosen = options[this.active]?.textContent;
    if (options.length === 0 || event.isComposing) return;
    if (event.key === "ArrowDown") this.activate((this.active + 1) % options.length);
    else if (event.key === "ArrowUp") this.activate((this.active > 0 ? this.active : options.length) - 1);
    else if (event.key === "Escape") this.close();
    else if (event.key === "Enter" && chosen) this.choose(chosen);
    else return;
    event.preventDefault();
  }

  private choose(text: string): void {
    this.input.value = text;
    this.onChoose();
  }
}
