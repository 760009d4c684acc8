import { Alert, Button, Group, Loader } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { Chunk, Document } from "@v1/document_pb";
import type { PDFDocumentProxy } from "pdfjs-dist";
import { type ReactNode, useEffect, useState } from "react";
import { isPhone } from "../../text/dom";
import { ErrorAlert } from "../../ui/QueryResult";
import { ChunkList } from "./ChunkList";
import { runsOf } from "./locate";
import { CHUNKS_PER_PART, useChunks, type View } from "./location";
import { Pager, Pane } from "./Pane";
import { PdfPage, useRenderedPage } from "./PdfPage";
import { openPdf } from "./pdf";
import { downloadSource } from "./source";
import { markOf } from "./text";

/** A page of a PDF beside the chunks that are on it. */
export default function PdfView({ document, place, alone, go, select }: View): ReactNode {
  const { pdf, source, unreadable } = usePdf(document);
  const pages = pdf?.numPages ?? document.pages;
  const page = Math.max(1, Math.min(place.page ?? 1, pages));
  const [zoomed, setZoomed] = useState(() => isPhone() && place.cited !== undefined);
  const { frame, drawn, failed } = useRenderedPage(pdf, page, zoomed);
  const { near, total, error } = useChunksNear(document, page);
  const chunks = near.filter((chunk) => chunk.page === page || (drawn && runsOf(drawn, chunk).length > 0));
  const onSelect = (chunk: Chunk): void => select(chunk, page);
  const broken = unreadable || failed;
  const tools = (
    <>
      <Button size="xs" variant="default" onClick={() => setZoomed(!zoomed)}>
        {zoomed ? "Fit width" : "Zoom in"}
      </Button>
      <Pager noun="page" at={page} of={pages} onChange={(page) => go({ page })} />
    </>
  );
  return (
    <div className="panes">
      <Pane title="Page" tools={tools}>
        <ErrorAlert error={source.error} retry={source.refetch} />
        <ErrorAlert error={error} />
        {broken && (
          <Alert color="yellow" m="md">
            This page cannot be rendered. Open the Text tab to see its extracted text.
          </Alert>
        )}
        {!drawn && !broken && !source.error && (
          <Group className="pdf-loading" role="status" aria-label="Loading" gap="xs" fz="sm">
            <Loader size="xs" />
            Loading page {page}
          </Group>
        )}
        <PdfPage
          frame={frame}
          drawn={drawn}
          chunks={chunks}
          mark={markOf(chunks, place)}
          zoomed={zoomed}
          onSelect={onSelect}
          onNext={page < pages ? () => go({ page: page + 1 }) : undefined}
        />
      </Pane>
      {!alone && (
        <ChunkList
          key={page}
          document={document}
          chunks={chunks}
          total={total}
          selected={place.chunk}
          onSelect={onSelect}
        />
      )}
    </div>
  );
}

function usePdf({ name, searchableVersion: version, sha256 }: Document) {
  const source = useQuery({
    queryKey: ["source", name, String(version), sha256],
    queryFn: ({ signal }) => downloadSource(name, version, signal),
    staleTime: "static",
    gcTime: 60_000,
  });
  const [opened, setOpened] = useState<{ pdf?: PDFDocumentProxy; unreadable?: boolean }>({});
  useEffect(() => {
    let wanted = true;
    const opening = source.data?.arrayBuffer().then(openPdf);
    opening
      ?.then((task) => task.promise)
      .then(
        (pdf) => wanted && setOpened({ pdf }),
        () => wanted && setOpened({ unreadable: true }),
      );
    return () => {
      wanted = false;
      setOpened({});
      void opening?.then((task) => task.destroy());
    };
  }, [source.data]);
  return { ...opened, source };
}

/** A chunk records only its first page. Because chunks overlap, this many earlier ones may reach into a page. */
const LOOKBACK_CHUNKS = 2;

function useChunksNear(document: Document, page: number): { near: Chunk[]; total: number; error: unknown } {
  const found = useChunks(document, { case: "fromPage", value: page }, 1);
  const total = found.data?.totalSize ?? 0;
  const first = Math.max(0, (found.data?.chunks[0]?.ordinal ?? total) - LOOKBACK_CHUNKS);
  // Align the range, so that one cached response serves many pages.
  const read = useChunks(
    document,
    found.data && { case: "fromOrdinal", value: first - (first % CHUNKS_PER_PART) },
    2 * CHUNKS_PER_PART,
  );
  const near = found.isPlaceholderData
    ? []
    : (read.data?.chunks.filter((chunk) => chunk.ordinal >= first && chunk.page <= page) ?? []);
  return { near, total, error: found.error ?? read.error };
}
