import { element, fill } from "./dom";

/** The texts of a figure. */
export const figureLabels = {
  figure: "Figure",
  enlarge: "Enlarge",
  zoomIn: "Zoom in",
  fitWidth: "Fit width",
  close: "Close",
  figureUnavailable: "This figure cannot be shown.",
  retry: "Try again",
};

/** The longest side in pixels that is requested. A thumbnail is drawn at about half of its size. */
const thumbnailSize = 640;
const enlargedSize = 2000;

/** The server renders each picture on request, so a figure that is only scrolled or typed past is not loaded. */
const loadDelayMs = 150;

export interface FigureOptions {
  /** Returns the picture, with at most `maxSize` pixels on its longest side. */
  load(maxSize: number): Promise<Blob>;
  /** The name of the document, and the text of the figure's chunk. The alternative text is made of them. */
  name: string;
  text?: string;
  labels?: typeof figureLabels;
  /** The figure is inside another control, so it can have no buttons. */
  passive?: boolean;
}

/** Renders a thumbnail that loads when it comes into view, and opens in a dialog on a click. */
export function renderFigure(options: FigureOptions): HTMLElement {
  const { load, labels = figureLabels, passive } = options;
  const alt = alternativeText(options);
  const root = element("span", { className: "figure", ariaBusy: "true" });

  async function show(): Promise<void> {
    fill(root);
    root.ariaBusy = "true";
    try {
      const picture = await draw(await load(thumbnailSize), alt);
      const onclick = (): void => enlarge(root, picture, options);
      const ariaLabel = `${labels.enlarge}: ${alt}`;
      fill(root, passive ? picture : element("button", { type: "button", ariaLabel, onclick }, picture));
    } catch {
      const retry = !passive && element("button", { type: "button", onclick: show }, labels.retry);
      fill(root, element("span", { className: "figure-problem" }, `${labels.figureUnavailable} `, retry));
    }
    root.ariaBusy = "false";
  }

  whenVisible(root, show);
  return root;
}

/** Returns the figure's caption, or else says in which document it is. */
function alternativeText({ name, text = "", labels = figureLabels }: FigureOptions): string {
  const caption = /^(?:fig|abb|chart|diagram|exhibit|image|photo|illustration)\p{L}*\.? ?\d.{0,200}/imu.exec(text);
  return caption?.[0] ?? `${labels.figure}: ${name}`;
}

function whenVisible(target: Element, act: () => void): void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const observer = new IntersectionObserver((entries) => {
    clearTimeout(timer);
    if (!entries.at(-1)?.isIntersecting) return;
    timer = setTimeout(() => {
      observer.disconnect();
      if (target.isConnected) act();
    }, loadDelayMs);
  });
  observer.observe(target);
}

/** A canvas needs no URL, so the content security policy of a site with the widget need not allow one. */
async function draw(source: ImageBitmapSource, ariaLabel: string): Promise<HTMLCanvasElement> {
  const bitmap = await createImageBitmap(source);
  const canvas = element("canvas", { width: bitmap.width, height: bitmap.height, role: "img", ariaLabel });
  canvas.getContext("2d")?.drawImage(bitmap, 0, 0);
  bitmap.close();
  return canvas;
}

/** Opens a dialog that shows the thumbnail until the large picture has loaded. */
function enlarge(host: HTMLElement, thumbnail: HTMLCanvasElement, options: FigureOptions): void {
  const { load, labels = figureLabels } = options;
  const alt = thumbnail.ariaLabel ?? "";
  const frame = element("div", { role: "group", ariaLabel: alt, tabIndex: 0 });
  const toggleZoom = (): void => fill(zoom, frame.classList.toggle("figure-zoomed") ? labels.fitWidth : labels.zoomIn);
  const zoom = element("button", { type: "button", onclick: toggleZoom }, labels.zoomIn);
  const close = element(
    "button",
    { type: "button", autofocus: true, onclick: (): void => dialog.close() },
    labels.close,
  );
  const bar = element("div", { className: "figure-bar" }, element("b", { dir: "auto" }, alt), zoom, close);
  const dialog = element("dialog", { className: "figure-dialog", ariaLabel: alt }, bar, frame);
  dialog.onclose = () => dialog.remove();
  dialog.onclick = ({ target }) => target === dialog && dialog.close(); // on the backdrop
  host.append(dialog);
  dialog.showModal();

  void (async () => {
    fill(frame, await draw(thumbnail, alt));
    fill(frame, await draw(await load(enlargedSize), alt));
  })().catch((error) => console.warn("Granary cannot load a larger picture, and keeps the thumbnail:", error));
}

/** Inserts a figure above the paragraph in which the marked passage of an excerpt starts. */
export function insertAtMark(prose: HTMLElement, figure: HTMLElement): void {
  const marked = [...prose.children].find((block) => block.matches("mark, :has(mark)"));
  prose.insertBefore(figure, marked ?? prose.firstChild);
}
