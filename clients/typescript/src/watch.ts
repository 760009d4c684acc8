import type { Granary } from "./client.js";
import { DeadlineExceeded, errorOf, type GranaryError, ResourceExhausted, Unavailable } from "./errors.js";
import { serializable } from "./json.js";
import { backoff, pauseAfter, sleep } from "./retry.js";
import { type Event, EventService, type WatchEventsResponse } from "./v1.js";

export interface WatchOptions {
  /** Resumes after the event that had this token. */
  resumeToken?: string;
  /** Starts at the first event. */
  fromStart?: boolean;
  /** Ends the stream when aborted. */
  signal?: AbortSignal;
}

/** An event with the token that resumes the stream after it. */
export type WatchedEvent = Event & { resumeToken: string };

const heartbeatSeconds = 15n;
/** The idle timeout: a connection that misses three heartbeats is considered dead. */
const silenceMs = 45_000;

export async function* watch(granary: Granary, kb: string, options: WatchOptions): AsyncGenerator<WatchedEvent> {
  for await (const message of messages(granary, kb, options)) {
    if (message.item.case === "event") {
      yield serializable({ ...message.item.value, resumeToken: message.resumeToken });
    }
  }
}

/** Returns a resume token for the current end of the event stream. */
export async function position(granary: Granary, kb: string): Promise<string> {
  for await (const message of messages(granary, kb, {})) {
    return message.resumeToken;
  }
  return "";
}

/** Yields every stream message, including heartbeats, and reconnects as needed. */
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

/** Reports whether to reconnect after this error. A server that never responded is not retried. */
function goesOn(error: GranaryError, met: boolean): boolean {
  if (error instanceof Unavailable || error instanceof DeadlineExceeded) {
    return met;
  }
  return error instanceof ResourceExhausted && error.retryAfterMs !== undefined;
}
