import { element, fill, isPhone } from "../text/dom";
import { renderExcerpt } from "../text/excerpt";
import { insertAtMark } from "../text/figure";
import { nameOf, titleOf } from "../text/passage";
import { saveFile } from "../ui/saveFile";
import type { Api, Hit } from "./api";
import { figureOf } from "./figures";
import type { Labels } from "./labels";
import { button, fileIcon, iconButton, note, placeOf, problem, progress } from "./parts";
import { PdfView } from "./pdfView";

/** The part of a hit that locates a passage. */
export type Citation = Pick<Hit, "document" | "version" | "start" | "end" | "page" | "time" | "figure" | "text">;

interface Stored {
  displayName?: string;
  title?: string;
  mediaType?: string;
  searchableVersion?: string;
  sizeBytes?: string;
}

interface Text {
  text?: string;
  offset?: string;
  totalBytes?: string;
}

/** Bytes of text on each side of the passage at first, and the most that the server returns in one call. */
const around = 8 << 10;
const most = 1 << 20;

/** A PDF is downloaded in full, so a larger one is shown as text. */
const largePdf = 32 << 20;

interface Options {
  /** Shows a PDF as pages, which only the server's own pages can. */
  rendersPdf: boolean;
  onClose?(): void;
}

/** Shows a document with the cited passage marked. It needs only methods that a scoped token has. */
export class Viewer {
  readonly root: HTMLElement;
  private readonly heading = element("div", { className: "name" });
  private readonly notice = element("div");
  private readonly tools = element("div", { className: "tools" });
  private readonly body: HTMLElement;
  private wantsPages: boolean;
  private pdf?: PdfView;
  private stored: Stored = {};
  private before = around;
  private after = around;

  constructor(
    private readonly api: Api,
    private readonly labels: Labels,
    private readonly citation: Citation,
    private readonly options: Options,
  ) {
    const { onClose, rendersPdf } = options;
    // A phone cannot show the lines of a page at a readable size, so it starts with the text.
    this.wantsPages = rendersPdf && !isPhone();
    const download = iconButton("download", labels.download, () => void this.download());
    const close = onClose && Object.assign(iconButton("close", labels.close, onClose), { autofocus: true });
    this.body = element("div", { className: "scroll", role: "region", ariaLabel: labels.source, tabIndex: 0 });
    const header = element("div", { className: "bar" }, this.heading, download, close);
    this.root = element("div", { className: "viewer" }, header, this.notice, this.body, this.tools);
    void this.open();
  }

  /** Releases the PDF, if one is shown. */
  close(): void {
    this.pdf?.close();
  }

  private async open(): Promise<void> {
    const { document: name } = this.citation;
    this.close();
    fill(this.tools);
    fill(this.body, progress(this.labels.loading));
    try {
      this.stored = (await this.api.call<{ document: Stored }>("DocumentService/GetDocument", { name })).document;
      const file = nameOf({ ...this.stored, document: name });
      const title = titleOf({ ...this.stored, document: name });
      const details = [title !== file && file, placeOf(this.labels, this.citation)].filter(Boolean).join(" · ");
      const text = element("span", {}, element("b", { dir: "auto" }, title), element("small", {}, details));
      fill(this.heading, fileIcon(this.stored.mediaType), text);
      fill(this.notice, !this.isCurrent() && note(this.labels.changed));
      await (this.hasPages() && this.wantsPages ? this.showPages() : this.showText());
    } catch (error) {
      fill(
        this.body,
        problem(this.labels, error, () => void this.open()),
      );
    }
  }

  private hasPages(): boolean {
    const { mediaType, sizeBytes = 0 } = this.stored;
    return this.options.rendersPdf && mediaType === "application/pdf" && Number(sizeBytes) <= largePdf;
  }

  private switchTo(wantsPages: boolean): void {
    this.wantsPages = wantsPages;
    this.body.focus();
    void this.open();
  }

  private async showText(): Promise<void> {
    await this.read();
    fill(this.tools, this.hasPages() && button("plain", () => this.switchTo(true), this.labels.showPages));

    const top = this.body.querySelector(".figure, mark")?.getBoundingClientRect().top;
    if (top) this.body.scrollTop = top - this.body.getBoundingClientRect().top - this.body.clientHeight / 4;
  }

  /** Falls back to the text if the browser cannot render the file. */
  private async showPages(): Promise<void> {
    const fallBack = (error: unknown): void => {
      console.warn("Granary cannot render a PDF:", error);
      if (this.root.isConnected) this.switchTo(false);
    };
    const passage = { text: await this.readPassage(), page: this.citation.page || 1 };
    if (!this.root.isConnected) return;

    this.pdf = new PdfView(this.body, this.labels, fallBack);
    try {
      const pager = await this.pdf.open(this.api.server, this.readSource(), passage);
      fill(
        this.tools,
        pager,
        button("plain", () => this.switchTo(false), this.labels.showText),
      );
    } catch (error) {
      fallBack(error);
    }
  }

  private async readPassage(): Promise<string> {
    const { document: name, start: offset = 0, end = 0 } = this.citation;
    const maxBytes = Math.min(most, Number(end) - Number(offset));
    if (!this.isCurrent() || !(maxBytes > 0)) return "";

    const request = { name, version: this.stored.searchableVersion, offset, maxBytes };
    return (await this.api.call<Text>("DocumentService/GetDocumentText", request)).text ?? "";
  }

  /** Offsets mean nothing in another version. */
  private isCurrent(): boolean {
    const { version } = this.citation;
    return !version || version === this.stored.searchableVersion;
  }

  private async read(): Promise<void> {
    const [start = 0, end = 0] = this.isCurrent() ? [this.citation.start ?? 0, this.citation.end ?? 0].map(Number) : [];
    const from = Math.max(0, start - this.before);
    const maxBytes = Math.min(most, end + this.after - from);
    const request = { name: this.citation.document, version: this.stored.searchableVersion, offset: from, maxBytes };
    const read = await this.api.call<Text>("DocumentService/GetDocumentText", request);
    const offset = Number(read.offset ?? 0);
    const bytes = new TextEncoder().encode(read.text);
    const part = (from: number, to?: number): string => new TextDecoder().decode(bytes.subarray(from, to));
    const [hasEarlier, hasLater] = [offset > 0, offset + bytes.length < Number(read.totalBytes ?? 0)];
    const [first, last] = [Math.max(0, start - offset), Math.max(0, end - offset)];
    // Lines that the range cuts through are left out.
    const head = hasEarlier ? part(0, first).replace(/^.*\n/, "") : part(0, first);
    const tail = hasLater ? part(last).replace(/\n.*$/, "") : part(last);
    const prose = renderExcerpt(head, part(first, last), tail, this.stored.mediaType, this.labels.generated);
    const figure =
      this.isCurrent() && figureOf({ api: this.api, labels: this.labels }, { ...this.stored, ...this.citation });
    if (figure) insertAtMark(prose, figure);

    const more = (side: "before" | "after", label: string): HTMLElement | false =>
      2 * maxBytes <= most && button("plain", () => void this.widen(side), label);
    fill(
      this.body,
      hasEarlier && more("before", this.labels.earlier),
      prose,
      hasLater && more("after", this.labels.later),
    );
  }

  /** Doubles the text on one side, and keeps the reader's place. */
  private async widen(side: "before" | "after"): Promise<void> {
    const { scrollTop, scrollHeight } = this.body;
    this[side] *= 2;
    this.body.focus();
    try {
      await this.read();
      this.body.scrollTop = scrollTop + (side === "before" ? this.body.scrollHeight - scrollHeight : 0);
    } catch (error) {
      fill(this.notice, problem(this.labels, error));
    }
  }

  private async readSource(): Promise<Blob> {
    const request = { name: this.citation.document, version: this.stored.searchableVersion };
    const parts: BlobPart[] = [];
    for await (const { data = "" } of this.api.stream<{ data?: string }>("DocumentService/DownloadDocument", request)) {
      parts.push(Uint8Array.from(atob(data), (byte) => byte.charCodeAt(0)));
    }
    return new Blob(parts);
  }

  private async download(): Promise<void> {
    try {
      saveFile(nameOf({ ...this.stored, document: this.citation.document }), await this.readSource());
    } catch (error) {
      fill(this.notice, problem(this.labels, error));
    }
  }
}
