import { errorOf, Unavailable } from "@granary/errors";
import { backoff, sleep } from "@granary/retry";
import { useDocumentVisibility, useThrottledCallback } from "@mantine/hooks";
import { DocumentService } from "@v1/document_pb";
import { ErasureService } from "@v1/erasure_pb";
import { EventService } from "@v1/event_pb";
import { useEffect } from "react";
import { api, invalidate, queryClient } from "../../api/calls";
import { waitForServer } from "../../api/connection";

const outdated = [
  DocumentService.method.getDocument,
  EventService.method.listDocumentEvents,
  ErasureService.method.listErasureReceipts,
];

async function refresh(): Promise<void> {
  // An initial fetch that is in flight would be reused, although it may predate the change.
  await Promise.all(outdated.map(({ name }) => queryClient.cancelQueries({ queryKey: [name] })));
  await invalidate(...outdated);
}

/**
 * Refetches a document on each of its events. Hidden tabs stop watching, to free the browser's few
 * connections.
 */
export function useWatchDocument(kb: string, name: string): void {
  const visibility = useDocumentVisibility();
  const changed = useThrottledCallback(refresh, 500);
  useEffect(() => {
    const over = new AbortController();
    if (visibility === "visible" && !document.hidden) void watchDocument(kb, name, changed, over.signal);
    return () => over.abort();
  }, [kb, name, visibility, changed]);
}

async function watchDocument(
  knowledgeBase: string,
  name: string,
  changed: () => void,
  signal: AbortSignal,
): Promise<void> {
  for (let failures = 0; !signal.aborted; failures++) {
    let pause: number | undefined;
    try {
      let first = true; // events before the first item may have been missed
      for await (const { item } of api(EventService).watchEvents({ knowledgeBase }, { signal, timeoutMs: 0 })) {
        if (first || (item.case === "event" && item.value.document === name)) changed();
        if (!first) failures = 0;
        first = false;
      }
    } catch (thrown) {
      if (signal.aborted) return;
      const error = errorOf(thrown);
      pause = error.retryAfterMs;
      if (!(error instanceof Unavailable) && pause === undefined) return changed(); // the refetch shows the error
      await waitForServer();
    }
    await sleep(pause ?? backoff(failures), signal);
  }
}
