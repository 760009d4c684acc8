import { Anchor } from "@mantine/core";
import { useDebouncedValue, useViewportSize } from "@mantine/hooks";
import type { Chunk } from "@v1/document_pb";
import type { PDFDocumentProxy } from "pdfjs-dist";
import { type MouseEvent, type ReactNode, type RefObject, useEffect, useRef, useState } from "react";
import { continuesOnNextPage, lettersOf, runsOf } from "./locate";
import { reveal } from "./Pane";
import { boxesOf, type RenderedPage, renderPage } from "./pdf";
import "./pdf.css";
import { type Span, textOf } from "./text";

type Frame = RefObject<HTMLDivElement | null>;

/** Renders a page at the width of its frame, and again when the window is resized or the zoom changes. */
export function useRenderedPage(
  pdf: PDFDocumentProxy | undefined,
  page: number,
  zoomed: boolean,
): { frame: Frame; drawn?: RenderedPage; failed?: boolean } {
  const frame = useRef<HTMLDivElement>(null);
  const [windowWidth] = useDebouncedValue(useViewportSize().width, 100);
  const [result, setResult] = useState<{ page: number; drawn?: RenderedPage; failed?: boolean }>();
  // biome-ignore lint/correctness/useExhaustiveDependencies: the zoom changes the width of the frame
  useEffect(() => {
    const into = frame.current;
    if (!pdf || !into || !windowWidth) return;
    const over = new AbortController();
    pdf
      .getPage(page)
      .then((read) => renderPage(read, into, into.clientWidth, over.signal))
      .then(
        (drawn) => setResult({ page, drawn }),
        () => {
          if (over.signal.aborted) return;
          into.replaceChildren();
          setResult({ page, failed: true });
        },
      );
    return () => over.abort();
  }, [pdf, page, windowWidth, zoomed]);
  return { frame, ...(result?.page === page && result) };
}

interface Props {
  frame: Frame;
  drawn?: RenderedPage;
  chunks: Chunk[];
  mark?: Span;
  zoomed: boolean;
  onSelect(chunk: Chunk): void;
  onNext?(): void;
}

export function PdfPage({ frame, drawn, chunks, mark, zoomed, onSelect, onNext }: Props): ReactNode {
  const marked = drawn && mark ? findMark(drawn, chunks, mark) : undefined;
  const boxes = drawn && marked ? boxesOf(drawn, marked.runs) : [];
  const top = boxes[0]?.top;
  useEffect(() => reveal(top === undefined ? drawn?.layer : frame.current?.nextElementSibling), [frame, drawn, top]);

  function pick(event: MouseEvent<HTMLElement>): void {
    if (!drawn || !getSelection()?.isCollapsed) return;
    const corner = drawn.layer.getBoundingClientRect();
    const [x, y] = [event.clientX - corner.left, event.clientY - corner.top];
    const chunk = chunks.find((chunk) =>
      boxesOf(drawn, runsOf(drawn, chunk)).some(
        (box) =>
          x >= box.left && x <= box.left + box.width && Math.abs(y - box.top - box.height / 2) <= 0.8 * box.height,
      ),
    );
    if (chunk) onSelect(chunk);
  }

  return (
    <>
      <div className={zoomed ? "pdf-page zoomed" : "pdf-page"}>
        {/* biome-ignore lint/a11y: the keyboard selects in the list of chunks, and this stays text to read */}
        <div ref={frame} className="pdf-frame" onClick={pick} />
        {boxes.map((box) => (
          <mark key={Object.values(box).join()} style={box} />
        ))}
      </div>
      {marked && !boxes.length && (
        <p className="pdf-note">
          The passage could not be located on this page. Open the Text tab to see it highlighted.
        </p>
      )}
      {marked?.goesOn && onNext && (
        <p className="pdf-note">
          <Anchor component="button" inherit onClick={onNext}>
            The highlight continues on the next page
          </Anchor>
        </p>
      )}
    </>
  );
}

/** Finds the part of a span that is on a page. Returns undefined if there is none. */
function findMark(drawn: RenderedPage, chunks: Chunk[], mark: Span) {
  const touched = chunks.filter(({ start, end }) => start < mark.to && end > mark.from);
  const last = touched.find(({ end }) => end >= mark.to) ?? touched.at(-1);
  if (!last) return undefined;
  const lettersTo = (chunk: Chunk, to: number): number => lettersOf(textOf(chunk, { from: 0, to })).length;
  // Locate whole chunks and then trim them to the span, since a few words alone could match anywhere.
  const runs = touched.flatMap((chunk) => {
    const [begin, end] = [lettersTo(chunk, mark.from), lettersTo(chunk, mark.to)];
    return runsOf(drawn, chunk).flatMap((run) => {
      const from = Math.max(run.from, begin);
      const length = Math.min(run.from + run.length, end) - from;
      return length > 0 ? { from, at: run.at + from - run.from, length } : [];
    });
  });
  const found = runsOf(drawn, last);
  if (!runs.length && found.length) return undefined; // the chunk is here, but the span is on its other page
  return { runs, goesOn: last.end < mark.to || continuesOnNextPage(lettersTo(last, mark.to), found) };
}
