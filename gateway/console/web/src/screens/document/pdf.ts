// The legacy build supports older browsers, and is only 5% larger.
import { GlobalWorkerOptions, getDocument, type PDFPageProxy, TextLayer } from "pdfjs-dist/legacy/build/pdf.mjs";
import workerUrl from "pdfjs-dist/legacy/build/pdf.worker.min.mjs?url";
import dingbatsUrl from "pdfjs-dist/standard_fonts/FoxitDingbats.pfb?url";
import symbolUrl from "pdfjs-dist/standard_fonts/FoxitSymbol.pfb?url";
import jpeg2000Url from "pdfjs-dist/wasm/openjpeg_nowasm_fallback.js?url";
import { lettersOf, type Run } from "./locate";

GlobalWorkerOptions.workerSrc = workerUrl;

/** Mobile browsers reject larger canvases. */
const MAX_PIXELS = 1 << 24;

/** Provides pdf.js with the two standard fonts that have no system substitute. */
class BundledFonts {
  async fetch({ filename }: { filename: string }) {
    const url = { "FoxitSymbol.pfb": symbolUrl, "FoxitDingbats.pfb": dingbatsUrl }[filename];
    if (!url) throw new Error(`${filename} is not part of the console`);
    return new Uint8Array(await (await fetch(url)).arrayBuffer());
  }
}

/** Opens a PDF without eval and WebAssembly, which the console's CSP forbids. It takes ownership of `data`. */
export function openPdf(data: ArrayBuffer) {
  return getDocument({
    data,
    isEvalSupported: false,
    useWasm: false,
    wasmUrl: `${jpeg2000Url}#/`, // pdf.js appends the name that the file had before it was bundled
    BinaryDataFactory: BundledFonts,
    verbosity: 0,
  });
}

/** The letters of a rendered page, with the position of each in the text layer. */
export interface RenderedPage {
  page: number;
  layer: HTMLElement;
  letters: string;
  places: { node: Node; start: number; end: number }[];
}

/** Renders a page into a frame, below an invisible text layer for selection, screen readers and measuring. */
export async function renderPage(
  page: PDFPageProxy,
  frame: HTMLElement,
  width: number,
  signal: AbortSignal,
): Promise<RenderedPage> {
  signal.throwIfAborted();
  const viewport = page.getViewport({ scale: width / page.getViewport({ scale: 1 }).width });
  const density = Math.min(Math.max(2, devicePixelRatio), Math.sqrt(MAX_PIXELS / (viewport.width * viewport.height)));
  const canvas = document.createElement("canvas");
  canvas.width = viewport.width * density;
  canvas.height = viewport.height * density;
  const drawing = page.render({ canvas, viewport, transform: [density, 0, 0, density, 0, 0] });
  signal.addEventListener("abort", () => drawing.cancel());

  const layer = document.createElement("div");
  layer.style.setProperty("--total-scale-factor", String(viewport.scale * page.userUnit));
  const text = new TextLayer({ textContentSource: page.streamTextContent(), container: layer, viewport });
  await Promise.all([drawing.promise, text.render()]);
  signal.throwIfAborted();
  frame.replaceChildren(canvas, layer);
  page.cleanup();
  return readLayer(page.pageNumber, layer, text.textDivs);
}

function readLayer(page: number, layer: HTMLElement, spans: HTMLElement[]): RenderedPage {
  const drawn: RenderedPage = { page, layer, letters: "", places: [] };
  for (const { firstChild: node } of spans) {
    if (!node) continue;
    let start = 0;
    for (const character of node.textContent ?? "") {
      const place = { node, start, end: start + character.length };
      drawn.letters += lettersOf(character);
      while (drawn.places.length < drawn.letters.length) drawn.places.push(place);
      start = place.end;
    }
  }
  return drawn;
}

/** In pixels, from the page's upper left corner. */
export interface Box {
  left: number;
  top: number;
  width: number;
  height: number;
}

/** Returns the bounding boxes of runs on the page, one for each line. */
export function boxesOf({ layer, places }: RenderedPage, runs: Run[]): Box[] {
  const ranges = new Map<Node, Range>();
  for (const { node, start, end } of runs
    .toSorted((a, b) => a.at - b.at)
    .flatMap((run) => places.slice(run.at, run.at + run.length))) {
    const range = ranges.get(node) ?? new Range();
    if (!ranges.has(node)) range.setStart(node, start);
    range.setEnd(node, Math.max(end, range.endOffset));
    ranges.set(node, range);
  }
  const corner = layer.getBoundingClientRect();
  const boxes: Box[] = [];
  for (const range of ranges.values()) {
    const { left, top, width, height } = range.getBoundingClientRect();
    const box = { left: left - corner.left, top: top - corner.top, width, height };
    const last = boxes.at(-1);
    if (last && Math.abs(box.top - last.top) < height / 2 && Math.abs(box.left - last.left - last.width) < 2 * height) {
      last.width = box.left + width - last.left;
    } else {
      boxes.push(box);
    }
  }
  return boxes;
}
