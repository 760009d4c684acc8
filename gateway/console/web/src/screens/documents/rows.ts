import { keepPreviousData, type UseQueryResult, useQuery } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { ListOrder } from "@v1/order_pb";
import { useEffect, useRef } from "react";
import { api, queryClient, useCallQuery } from "../../api/calls";
import { useThrottledRefetch, useWatch, type WatchItem } from "../../api/watch";
import { type Counts, countIn, type Filter, isPendingState } from "./filter";
import { listFolders } from "./folders/listing";

const { getKnowledgeBase } = KnowledgeBaseService.method;
const localModel = /:[0-9a-f]{16}$/;
/** The types of events after which a folder may have other documents or readers. */
const changesFolders = /added|updated|delet|access|rule|folder/;

/** The window of the list around the visible rows. It comes from one response, so rows and counts agree. */
export interface Rows {
  filter: Filter;
  skip: number;
  documents: Document[];
  counts: Counts;
  total: number;
  revision: bigint;
  filterWarning: string;
}

/** A new window is fetched each time the list scrolls by this many rows. */
const stride = 100;
const { listDocuments } = DocumentService.method;

async function readRows(kb: string, filter: Filter, skip: number, signal: AbortSignal): Promise<Rows> {
  const { states, folder, nameContains, expression, withWarnings, readerState } = filter;
  const order = { "": ListOrder.NEWEST_FIRST, oldest: ListOrder.OLDEST_FIRST }[filter.order];
  const sorted = order === undefined ? { orderBy: filter.order } : { order };
  const part = { skip, pageSize: 2 * stride, count: true };
  const request = {
    parent: kb,
    states,
    folder,
    nameContains,
    withWarnings,
    readerState,
    filter: expression,
    ...sorted,
    ...part,
  };
  const {
    documents,
    stateCounts: counts,
    revision,
    filterWarning,
  } = await api(DocumentService).listDocuments(request, { signal });
  return { filter, skip, documents, counts, revision, filterWarning, total: countIn(filter.group, counts) };
}

/**
 * Fetches the rows around `at`. Events update them immediately, without an API call. A throttled refetch
 * updates the counts, and adds and removes rows.
 */
export function useRows(kb: string, filter: Filter, at: number): { read: UseQueryResult<Rows>; lost: unknown } {
  const skip = Math.max(0, at - (at % stride) - stride / 2);
  const queryKey = [listDocuments.name, kb, filter.key, skip];
  const read = useQuery({
    queryKey,
    queryFn: ({ signal }) => readRows(kb, filter, skip, signal),
    placeholderData: keepPreviousData,
    gcTime: 0,
  });
  const readSoon = useThrottledRefetch(listDocuments);
  const readFoldersSoon = useThrottledRefetch(listFolders);
  const readBaseSoon = useThrottledRefetch(getKnowledgeBase);
  const base = useCallQuery(getKnowledgeBase, { name: kb }, { refetchOnMount: false }).data?.knowledgeBase;
  const heard = useRef(0n);
  const revision = read.data?.revision;
  const lost = useWatch(kb, (item) => {
    if (item.case === "event" || item.case === "heartbeat") {
      heard.current = item.value.revision;
    }
    if (item.case === "event" && changesFolders.test(item.value.type)) {
      readFoldersSoon();
    }
    const hasOutdated = base?.readers?.outdatedCount || base?.readers?.reprocessingCount;
    if (item.case === "event" && (hasOutdated || localModel.test(base?.generations[0]?.model ?? ""))) {
      readBaseSoon(); // for their number, and the model's progress
    }
    // No event records that a document starts waiting, and a response in flight may predate it.
    const waits = item.case === "progress" && item.value.waitReason && read.isFetching;
    if (waits || (revision !== undefined && revision < heard.current)) {
      readSoon();
    }
    queryClient.setQueryData<Rows>(queryKey, (rows) => rows && withItem(rows, item));
  });
  useEffect(() => {
    if (revision !== undefined && revision < heard.current) {
      readSoon();
    }
  }, [revision, readSoon]);
  return { read, lost };
}

/** Applies a stream item to the rows. Returns undefined if it changes none. */
function withItem(rows: Rows, item: WatchItem): Rows | undefined {
  if (item.case !== "event" && item.case !== "progress") {
    return undefined;
  }
  const index = rows.documents.findIndex(({ name }) => name === item.value.document);
  const was = rows.documents[index];
  if (!was || !item.value.state) {
    return undefined;
  }
  const changed = (now: Partial<Document>) => ({ ...rows, documents: rows.documents.with(index, { ...was, ...now }) });
  if (item.case === "progress") {
    const { version, state, fraction: progress, waitReason, waitUntil } = item.value;
    const current = version === was.version && isPendingState(was.state);
    return current ? changed({ state, progress, waitReason, waitUntil }) : undefined;
  }
  const { revision, version, state, error, time: updateTime, details } = item.value;
  const chunkCount = Number(details.chunks ?? was.chunkCount);
  return revision > rows.revision
    ? changed({ version, state, error, updateTime, chunkCount, progress: 0, waitReason: "" })
    : undefined;
}
