import { Alert, Stack, Text } from "@mantine/core";
import { type Document, DocumentService } from "@v1/document_pb";
import { lazy, type ReactNode, Suspense } from "react";
import { useCallQuery } from "../../api/calls";
import { EmptyState, ErrorAlert, Spinner } from "../../ui/QueryResult";
import { isPendingState } from "../documents/filter";
import { type DocumentLocation, useChunks, useView, type View } from "./location";
import { TextView } from "./TextView";

const PdfView = lazy(() => import("./PdfView"));

const MAX_QUOTE = 16 << 10;

/** A PDF is downloaded in full, so a larger one is rendered only on request. */
const LARGE_PDF = 32 << 20;

export function opensAsPages({ mediaType, sizeBytes }: Document): boolean {
  return mediaType === "application/pdf" && sizeBytes <= LARGE_PDF;
}

export function Content({
  document,
  asPages,
  alone,
}: Pick<View, "document" | "alone"> & { asPages: boolean }): ReactNode {
  const { replaced, ...view } = useView(document);
  if (!document.searchableVersion) {
    return (
      <EmptyState title="No text available">
        {isPendingState(document.state)
          ? "The text appears once the document has been parsed."
          : "Processing of this document did not complete."}
      </EmptyState>
    );
  }
  return (
    <Stack>
      {replaced && <ReplacedVersionAlert document={document} place={replaced} />}
      <ViewAtLocation {...view} alone={alone} asPages={asPages} />
    </Stack>
  );
}

/** Resolves the chunk and page of a location. A URL needs to give only the offsets, the chunk or the page. */
function ViewAtLocation({ asPages, ...view }: View & { asPages: boolean }): ReactNode {
  const { document, place } = view;
  const sought = chunkQueryFor(place, asPages);
  const near = useChunks(document, sought, 16);
  if (sought && (!near.data || near.isPlaceholderData))
    return near.error ? <ErrorAlert error={near.error} retry={near.refetch} /> : <Spinner />;

  const { cited } = place;
  const chunks = (sought && near.data?.chunks) || [];
  // Chunks overlap, so a citation may also start in the tail of the previous chunk. Take the last match.
  const first = (cited && chunks.findLast(({ start }) => start <= cited.from)) ?? chunks[0];
  const found = { ...place, chunk: first?.ordinal ?? place.chunk, page: place.page ?? first?.page };
  const Shown = asPages ? PdfView : TextView;
  return (
    <Suspense fallback={<Spinner />}>
      <Shown {...view} place={found} />
    </Suspense>
  );
}

/** Offsets take precedence, because they stay valid when the document is chunked again. */
function chunkQueryFor({ cited, chunk, page }: DocumentLocation, asPages: boolean): Parameters<typeof useChunks>[1] {
  if (cited) return { case: "fromOffset", value: BigInt(cited.from) };
  if (asPages && !page && chunk !== undefined) return { case: "fromOrdinal", value: chunk };
  if (!asPages && page && chunk === undefined) return { case: "fromPage", value: page };
  return undefined;
}

/** Warns that a citation refers to another version, and quotes it if the server still has that text. */
function ReplacedVersionAlert({
  document,
  place: { version = 0, cited },
}: {
  document: Document;
  place: DocumentLocation;
}): ReactNode {
  const span = cited && { offset: BigInt(cited.from), maxBytes: Math.min(MAX_QUOTE, cited.to - cited.from) };
  const former = useCallQuery(
    DocumentService.method.getDocumentText,
    { name: document.name, version: BigInt(version), ...span },
    { enabled: Boolean(cited) },
  ).data;
  const quote = Number(former?.version) === version && former?.text;
  const fate = version < document.searchableVersion ? "has been replaced" : "is not searchable";
  return (
    <Alert color="yellow" title={`This link points to version ${version}, which ${fate}`}>
      <Text size="sm">
        Showing version {document.searchableVersion}. The passage is not highlighted because the text may have changed.
        {quote && " The cited text was:"}
      </Text>
      {quote && <blockquote className="former-text written">{quote}</blockquote>}
    </Alert>
  );
}
