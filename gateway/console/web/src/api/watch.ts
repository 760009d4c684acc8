import { errorOf, InvalidArgument, NotFound, PermissionDenied, Unauthenticated } from "@granary/errors";
import { sleep } from "@granary/retry";
import { messages } from "@granary/watch";
import { useDocumentVisibility } from "@mantine/hooks";
import type { WatchEventsResponse } from "@v1/event_pb";
import { useCallback, useEffect, useEffectEvent, useRef, useState } from "react";
import { api, readAgain } from "./calls";
import { whenBack } from "./connection";

/** What the server sent, or that watching has begun: what was read before that may be out of date. */
export type Watched = WatchEventsResponse["item"] | { case: "begun"; value?: undefined };

/**
 * Tells of each event and progress in a knowledge base, in order and without gaps, also over a lost connection.
 * Gives the error that has ended it, if there is one.
 */
export function useWatch(kb: string | undefined, onItem: (item: Watched) => void): unknown {
  const tell = useEffectEvent(onItem);
  const place = useRef({ kb, resumeToken: "" });
  const [error, setError] = useState<unknown>();
  // Without HTTP/2 all tabs share six connections, so only those that are seen hold one.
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
  tell: (item: Watched) => void,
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
      await whenBack();
      await sleep(Math.min(60_000, 500 * 2 ** failures), signal);
    }
  }
}

const shortestPauseMs = 300;
const longestPauseMs = 20_000;

/**
 * Gives what has the answers of these methods read again soon, however often it is called. While changes go on
 * the pauses grow, so that a page that is left open does not use up the tenant's calls.
 */
export function useReadSoon(...methods: { name: string }[]): () => void {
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
      void readAgain(...pace.methods);
    };
    pace.timer = window.setTimeout(read, Math.max(shortestPauseMs, pace.pauseMs - sinceMs));
  }, [pace]);
}
