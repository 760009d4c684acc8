import { element, fill, isPhone } from "../text/dom";
import type { Labels } from "./labels";
import { button } from "./parts";
import type { Pages, Passage } from "./pdfPages";

const RESIZE_DELAY_MS = 100;
const MARK_MARGIN_PX = 8;

/** The pages of a PDF, one at a time. It works only on the server's own pages, because pdf.js needs a worker from there. */
export class PdfView {
  private readonly position = element("span", { role: "status" });
  private readonly closed = new AbortController();
  private drawing = new AbortController();
  private pages?: Pages;
  private page = 1;
  private width = 0;
  private resizeTimer?: ReturnType<typeof setTimeout>;

  /** `onFailure` is called if a later page cannot be drawn. */
  constructor(
    private readonly host: HTMLElement,
    private readonly labels: Labels,
    private readonly onFailure: (error: unknown) => void,
  ) {}

  /** Shows the page of the passage, and returns the controls that turn and zoom the pages. */
  async open(server: string, source: Promise<Blob>, passage: Passage): Promise<HTMLElement> {
    const renderer: Promise<typeof import("./pdfPages")> = import(/* @vite-ignore */ `${server}/console/widget-pdf.js`);
    const [{ openPages }, file] = await Promise.all([renderer, source]);
    this.pages = await openPages(this.host, await file.arrayBuffer(), passage, this.closed.signal);
    this.host.classList.toggle("zoomed", isPhone());
    await this.show(passage.page);
    addEventListener("resize", this.onResize, { signal: this.closed.signal });

    const step = (sign: string, ariaLabel: string, by: number): HTMLElement => {
      const turn = button("icon", () => this.turnTo(this.page + by), sign);
      return Object.assign(turn, { ariaLabel });
    };
    const [previous, next] = [step("‹", this.labels.previousPage, -1), step("›", this.labels.nextPage, 1)];
    return element("div", { className: "pager" }, previous, this.position, next, this.zoomButton());
  }

  private zoomButton(): HTMLElement {
    const { classList } = this.host;
    const label = (): string => (classList.contains("zoomed") ? this.labels.fitWidth : this.labels.zoomIn);
    const toggle = (): void => {
      classList.toggle("zoomed");
      fill(control, label());
      this.turnTo(this.page);
    };
    const control = button("plain", toggle, label());
    return control;
  }

  close(): void {
    clearTimeout(this.resizeTimer);
    this.drawing.abort();
    this.closed.abort();
  }

  private readonly onResize = (): void => {
    clearTimeout(this.resizeTimer);
    // On a phone, only the height changes when the address bar slides away.
    if (this.width !== this.host.clientWidth) {
      this.resizeTimer = setTimeout(() => this.turnTo(this.page), RESIZE_DELAY_MS);
    }
  };

  private turnTo(page: number): void {
    this.show(page).catch(this.onFailure);
  }

  private async show(page: number): Promise<void> {
    if (!this.pages) return;
    this.drawing.abort();
    this.drawing = new AbortController();
    const { signal } = this.drawing;

    this.page = Math.max(1, Math.min(page, this.pages.count));
    fill(this.position, `${this.labels.page} ${this.page} / ${this.pages.count}`);
    try {
      await this.pages.show(this.page, signal);
    } catch (error) {
      if (signal.aborted) return;
      throw error;
    }

    this.width = this.host.clientWidth;
    const mark = this.host.querySelector("mark");
    this.host.scrollTop = mark ? mark.offsetTop - this.host.clientHeight / 4 : 0;
    this.host.scrollLeft = mark ? mark.offsetLeft - MARK_MARGIN_PX : 0;
  }
}
