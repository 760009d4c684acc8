import type { Granary } from "./client.js";
import { DeadlineExceeded, errorOf, type GranaryError, ResourceExhausted, Unavailable } from "./errors.js";
import { backoff, pauseAfter, sleep } from "./retry.js";
import { type Event, EventService, type WatchEventsResponse } from "./v1.js";

export interface WatchOptions {
  /** Begin behind the event that had this token. */
  resumeToken?: string;
  /** Begin with the very first event. */
  fromStart?: boolean;
  /** Ends it. */
  signal?: AbortSignal;
}

/** An event, and how to go on behind it. */
export type WatchedEvent = Event & { resumeToken: string };

const heartbeatSeconds = 15n;
/** A connection without three heartbeats is dead. */
const silenceMs = 45_000;

export async function* watch(granary: Granary, kb: string, options: WatchOptions): AsyncGenerator<WatchedEvent> {
  for await (const message of messages(granary, kb, options)) {
    if (message.item.case === "event") {
      yield { ...message.item.value, resumeToken: message.resumeToken };
    }
  }
}

/** Where the journal ends at this moment: what happens from here on is behind it. */
export async function position(granary: Granary, kb: string): Promise<string> {
  for await (const message of messages(granary, kb, {})) {
    return message.resumeToken;
  }
  return "";
}

/** All that the server sends, heartbeats too, over as many connections as it takes. */
export async function* messages(
  granary: Pick<Granary, "service">,
  kb: string,
  options: WatchOptions & { includeProgress?: boolean },
): AsyncGenerator<WatchEventsResponse> {
  const { includeProgress = false } = options;
  const heartbeat = { seconds: heartbeatSeconds };
  let { resumeToken = "", fromStart = false } = options;
  let met = false;
  for (let failures = 0; !options.signal?.aborted; failures++) {
    const connection = new AbortController();
    const end = () => connection.abort();
    options.signal?.addEventListener("abort", end);
    let silence = setTimeout(end, silenceMs);
    let pause: number | undefined;
    try {
      const request = { knowledgeBase: kb, resumeToken, fromStart, includeProgress, heartbeat };
      for await (const message of granary.service(EventService).watchEvents(request, { signal: connection.signal })) {
        clearTimeout(silence);
        met = true;
        failures = 0;
        resumeToken = message.resumeToken;
        fromStart = false;
        yield message;
        silence = setTimeout(end, silenceMs);
      }
    } catch (thrown) {
      const error = errorOf(thrown);
      if (!connection.signal.aborted && !goesOn(error, met)) {
        throw error;
      }
      pause = pauseAfter(error, failures);
    } finally {
      clearTimeout(silence);
      options.signal?.removeEventListener("abort", end);
      end();
    }
    await sleep(pause ?? backoff(failures), options.signal);
  }
}

/** Whether a watch that ended so may be taken up again. A server that never answered is not there. */
function goesOn(error: GranaryError, met: boolean): boolean {
  if (error instanceof Unavailable || error instanceof DeadlineExceeded) {
    return met;
  }
  return error instanceof ResourceExhausted && error.retryAfterMs !== undefined;
}
