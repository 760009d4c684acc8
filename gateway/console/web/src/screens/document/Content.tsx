import { Alert, Stack, Text } from "@mantine/core";
import { type Document, DocumentService } from "@v1/document_pb";
import { lazy, type ReactNode, Suspense } from "react";
import { useRead } from "../../api/calls";
import { Empty, Problem, Waiting } from "../../ui/Loaded";
import { pending } from "../documents/filter";
import { type Place, useChunks, useView, type View } from "./place";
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
      <Empty title="No text available">
        {pending(document.state)
          ? "The text appears once the document has been parsed."
          : "Processing of this document did not complete."}
      </Empty>
    );
  }
  return (
    <Stack>
      {replaced && <Replaced document={document} place={replaced} />}
      <AtPlace {...view} alone={alone} asPages={asPages} />
    </Stack>
  );
}

/** Resolves the chunk and page of a location. A URL needs to give only the offsets, the chunk or the page. */
function AtPlace({ asPages, ...view }: View & { asPages: boolean }): ReactNode {
  const { document, place } = view;
  const sought = soughtFor(place, asPages);
  const near = useChunks(document, sought, 16);
  if (sought && (!near.data || near.isPlaceholderData))
    return near.error ? <Problem error={near.error} retry={near.refetch} /> : <Waiting />;

  const { cited } = place;
  const chunks = (sought && near.data?.chunks) || [];
  // Chunks overlap, so a citation may also start in the tail of the previous chunk. Take the last match.
  const first = (cited && chunks.findLast(({ start }) => start <= cited.from)) ?? chunks[0];
  const found = { ...place, chunk: first?.ordinal ?? place.chunk, page: place.page ?? first?.page };
  const Shown = asPages ? PdfView : TextView;
  return (
    <Suspense fallback={<Waiting />}>
      <Shown {...view} place={found} />
    </Suspense>
  );
}

/** Offsets take precedence, because they stay valid when the document is chunked again. */
function soughtFor({ cited, chunk, page }: Place, asPages: boolean): Parameters<typeof useChunks>[1] {
  if (cited) return { case: "fromOffset", value: BigInt(cited.from) };
  if (asPages && !page && chunk !== undefined) return { case: "fromOrdinal", value: chunk };
  if (!asPages && page && chunk === undefined) return { case: "fromPage", value: page };
  return undefined;
}

/** Warns that a citation refers to another version, and quotes it if the server still has that text. */
function Replaced({ document, place: { version = 0, cited } }: { document: Document; place: Place }): ReactNode {
  const span = cited && { offset: BigInt(cited.from), maxBytes: Math.min(MAX_QUOTE, cited.to - cited.from) };
  const former = useRead(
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
