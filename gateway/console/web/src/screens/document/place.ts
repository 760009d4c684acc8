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
import { type Changes, useAddress } from "../../ui/address";
import type { Span } from "./text";

/** So many chunks are shown at a time, however long the document is. */
export const PART = 100;

type From = MessageInitShape<typeof ListChunksRequestSchema>["from"];

/** Chunks from a place on, once that is known. Those of the place before stay until they are there. */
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

/** What an address points at. */
export interface Place {
  version?: number;
  /** An ordinal. */
  chunk?: number;
  /** Both count from 1. */
  page?: number;
  part?: number;
  cited?: Span;
}

export function placeOf(address: URLSearchParams): Place {
  const [version, chunk, page, part, from, to] = ["version", "chunk", "page", "part", "from", "to"].map((name) => {
    const digits = address.get(name) ?? "";
    return /^\d{1,9}$/.test(digits) ? Number(digits) : undefined;
  });
  const cited = to && to > (from ?? 0) ? { from: from ?? 0, to } : undefined;
  return { version: version || undefined, chunk, page: page || undefined, part: part || undefined, cited };
}

export const nowhere: Changes = { version: "", chunk: "", page: "", part: "", from: "", to: "" };

/** What both kinds of view are given. */
export interface View {
  document: Document;
  place: Place;
  /** For reading: leaves out the list of chunks, and renders Markdown. */
  alone?: boolean;
  go(to: Changes): void;
  select(chunk: Chunk, page?: number): void;
}

/** The view of a place in the version that searches see. A place in another version means nothing in it. */
export function useView(document: Document): View & { replaced?: Place } {
  const [address, change] = useAddress();
  const asked = placeOf(address);
  const version = Number(document.searchableVersion);
  const replaced = asked.version && asked.version !== version ? asked : undefined;
  return {
    document,
    replaced,
    place: replaced ? {} : asked,
    go: (to) => change({ ...(replaced && nowhere), ...to }),
    select: (chunk, page) => change({ ...nowhere, version, chunk: chunk.ordinal, page }, { replace: !asked.cited }),
  };
}
