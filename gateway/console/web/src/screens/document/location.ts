import type { MessageInitShape } from "@bufbuild/protobuf";
import { keepPreviousData, type UseQueryResult, useQuery } from "@tanstack/react-query";
import {
  type Chunk,
  type Document,
  DocumentService,
  type ListChunksRequestSchema,
  type ListChunksResponse,
} from "@v1/document_pb";
import { api } from "../../api/calls";
import { type ParamChanges, useUrlParams } from "../../ui/urlParams";
import type { Span } from "./text";

/** The number of chunks that are shown at a time. */
export const CHUNKS_PER_PART = 100;

type From = MessageInitShape<typeof ListChunksRequestSchema>["from"];

/** Fetches chunks starting at `from`, once it is set. The previous chunks stay visible while loading. */
export function useChunks(document: Document, from: From, pageSize: number): UseQueryResult<ListChunksResponse> {
  const { name, searchableVersion, sha256, chunkCount } = document;
  return useQuery({
    queryKey: [
      DocumentService.method.listChunks.name,
      name,
      String(searchableVersion),
      sha256,
      chunkCount,
      from?.case,
      String(from?.value),
      pageSize,
    ],
    queryFn: ({ signal }) => api(DocumentService).listChunks({ parent: name, from, pageSize }, { signal }),
    enabled: from !== undefined,
    staleTime: 60_000,
    placeholderData: keepPreviousData,
  });
}

/** The location in a document that a URL points to. */
export interface DocumentLocation {
  version?: number;
  /** The chunk's ordinal. */
  chunk?: number;
  /** Page and part are 1-based. */
  page?: number;
  part?: number;
  cited?: Span;
  /** The cited position in a recording. Without it, the time of the chunk applies. */
  seconds?: number;
}

export function locationFromUrl(address: URLSearchParams): DocumentLocation {
  const [version, chunk, page, part, from, to, seconds] = ["version", "chunk", "page", "part", "from", "to", "t"].map(
    (name) => {
      const digits = address.get(name) ?? "";
      return /^\d{1,9}$/.test(digits) ? Number(digits) : undefined;
    },
  );
  const cited = to && to > (from ?? 0) ? { from: from ?? 0, to } : undefined;
  return { version: version || undefined, chunk, page: page || undefined, part: part || undefined, cited, seconds };
}

export const noLocation: ParamChanges = { version: "", chunk: "", page: "", part: "", from: "", to: "", t: "" };

/** The props of both the PDF view and the text view. */
export interface View {
  document: Document;
  place: DocumentLocation;
  /** For reading: leaves out the list of chunks, and renders Markdown. */
  alone?: boolean;
  go(to: ParamChanges): void;
  select(chunk: Chunk, page?: number): void;
}

/**
 * Returns the view of the URL's location in the searchable version. A location in another version does not
 * apply, and is returned as `replaced`.
 */
export function useView(document: Document): View & { replaced?: DocumentLocation } {
  const [address, change] = useUrlParams();
  const asked = locationFromUrl(address);
  const version = Number(document.searchableVersion);
  const replaced = asked.version && asked.version !== version ? asked : undefined;
  return {
    document,
    replaced,
    place: replaced ? {} : asked,
    go: (to) => change({ ...(replaced && noLocation), ...to }),
    select: (chunk, page) => change({ ...noLocation, version, chunk: chunk.ordinal, page }, { replace: !asked.cited }),
  };
}
