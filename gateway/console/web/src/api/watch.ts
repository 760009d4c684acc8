import { errorOf, InvalidArgument, NotFound, PermissionDenied, Unauthenticated } from "@granary/errors";
import { sleep } from "@granary/retry";
import { messages } from "@granary/watch";
import { useDocumentVisibility } from "@mantine/hooks";
import type { WatchEventsResponse } from "@v1/event_pb";
import { useCallback, useEffect, useEffectEvent, useRef, useState } from "react";
import { api, invalidate } from "./calls";
import { waitForServer } from "./connection";

/** A stream item, or "begun" when the watch starts. Data that was fetched before that may be stale. */
export type WatchItem = WatchEventsResponse["item"] | { case: "begun"; value?: undefined };

/**
 * Calls `onItem` for each event and progress update of a knowledge base, in order and without gaps across
 * reconnects. Returns the error that ended the watch, if any.
 */
export function useWatch(kb: string | undefined, onItem: (item: WatchItem) => void): unknown {
  const tell = useEffectEvent(onItem);
  const place = useRef({ kb, resumeToken: "" });
  const [error, setError] = useState<unknown>();
  // Without HTTP/2, all tabs share six connections, so only visible tabs keep a stream open.
  const seen = useDocumentVisibility() === "visible";
  useEffect(() => {
    if (!kb || !seen) {
      return;
    }
    if (place.current.kb !== kb) {
      place.current = { kb, resumeToken: "" };
    }
    const stop = new AbortController();
    setError(undefined);
    follow(kb, place.current, stop.signal, (item) => stop.signal.aborted || tell(item)).catch(setError);
    return () => stop.abort();
  }, [kb, seen]);
  return error;
}

async function follow(
  kb: string,
  place: { resumeToken: string },
  signal: AbortSignal,
  tell: (item: WatchItem) => void,
): Promise<void> {
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      const options = { resumeToken: place.resumeToken, signal, includeProgress: true };
      for await (const { item, resumeToken } of messages({ service: api }, kb, options)) {
        if (!place.resumeToken) {
          tell({ case: "begun" });
        }
        failures = 0;
        place.resumeToken = resumeToken;
        tell(item);
      }
    } catch (thrown) {
      const error = errorOf(thrown);
      if (error.reason === "RESUME_TOKEN_INVALID") {
        place.resumeToken = "";
      } else if ([NotFound, PermissionDenied, Unauthenticated, InvalidArgument].some((kind) => error instanceof kind)) {
        throw error;
      }
      await waitForServer();
      await sleep(Math.min(60_000, 500 * 2 ** failures), signal);
    }
  }
}

const shortestPauseMs = 300;
const longestPauseMs = 20_000;

/**
 * Returns a throttled function that refetches these methods. The delay grows while changes continue, so
 * that an open page does not exhaust the tenant's API call limit.
 */
export function useThrottledRefetch(...methods: { name: string }[]): () => void {
  const { current: pace } = useRef({ methods, timer: 0, lastMs: 0, pauseMs: shortestPauseMs });
  useEffect(() => () => clearTimeout(pace.timer), [pace]);
  return useCallback(() => {
    if (pace.timer) {
      return;
    }
    const sinceMs = Date.now() - pace.lastMs;
    pace.pauseMs = sinceMs > 3 * longestPauseMs ? shortestPauseMs : Math.min(longestPauseMs, pace.pauseMs * 1.15);
    const read = (): void => {
      pace.timer = 0;
      pace.lastMs = Date.now();
      void invalidate(...pace.methods);
    };
    pace.timer = window.setTimeout(read, Math.max(shortestPauseMs, pace.pauseMs - sinceMs));
  }, [pace]);
}
