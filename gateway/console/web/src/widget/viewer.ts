import { element, fill } from "../text/dom";
import { renderExcerpt } from "../text/excerpt";
import { nameOf, titleOf } from "../text/passage";
import { saveFile } from "../ui/saveFile";
import type { Api, Hit } from "./api";
import type { Labels } from "./labels";
import { button, fileIcon, iconButton, note, problem, progress } from "./parts";

/** The part of a hit that locates a passage. */
export type Citation = Pick<Hit, "document" | "version" | "start" | "end" | "page">;

interface Stored {
  displayName?: string;
  title?: string;
  mediaType?: string;
  searchableVersion?: string;
}

interface Text {
  text?: string;
  offset?: string;
  totalBytes?: string;
}

/** Bytes of text on each side of the passage at first, and the most that the server returns in one call. */
const around = 8 << 10;
const most = 1 << 20;

/** Shows a document's extracted text with the cited passage marked. It needs only methods that a scoped token has. */
export class Viewer {
  readonly root: HTMLElement;
  private readonly heading = element("div", { className: "name" });
  private readonly notice = element("div");
  private readonly body: HTMLElement;
  private stored: Stored = {};
  private before = around;
  private after = around;

  constructor(
    private readonly api: Api,
    private readonly labels: Labels,
    private readonly citation: Citation,
    onClose?: () => void,
  ) {
    const download = iconButton("download", labels.download, () => void this.download());
    const close = onClose && Object.assign(iconButton("close", labels.close, onClose), { autofocus: true });
    this.body = element("div", { className: "scroll", role: "region", ariaLabel: labels.source, tabIndex: 0 });
    const header = element("div", { className: "bar" }, this.heading, download, close);
    this.root = element("div", { className: "viewer" }, header, this.notice, this.body);
    void this.open();
  }

  private async open(): Promise<void> {
    const { document: name, page } = this.citation;
    fill(this.body, progress(this.labels.loading));
    try {
      this.stored = (await this.api.call<{ document: Stored }>("DocumentService/GetDocument", { name })).document;
      const file = nameOf({ ...this.stored, document: name });
      const title = titleOf({ ...this.stored, document: name });
      const details = [title !== file && file, page && `${this.labels.page} ${page}`].filter(Boolean).join(" · ");
      const text = element("span", {}, element("b", { dir: "auto" }, title), element("small", {}, details));
      fill(this.heading, fileIcon(this.stored.mediaType), text);
      fill(this.notice, !this.isCurrent() && note(this.labels.changed));
      await this.read();
      const top = this.body.querySelector("mark")?.getBoundingClientRect().top;
      if (top) this.body.scrollTop = top - this.body.getBoundingClientRect().top - this.body.clientHeight / 4;
    } catch (error) {
      fill(
        this.body,
        problem(this.labels, error, () => void this.open()),
      );
    }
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
    const prose = renderExcerpt(head, part(first, last), tail, this.stored.mediaType);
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

  private async download(): Promise<void> {
    const { document: name } = this.citation;
    const request = { name, version: this.stored.searchableVersion };
    try {
      const parts: BlobPart[] = [];
      for await (const { data = "" } of this.api.stream<{ data?: string }>(
        "DocumentService/DownloadDocument",
        request,
      )) {
        parts.push(Uint8Array.from(atob(data), (byte) => byte.charCodeAt(0)));
      }
      saveFile(nameOf({ ...this.stored, document: name }), new Blob(parts));
    } catch (error) {
      fill(this.notice, problem(this.labels, error));
    }
  }
}
