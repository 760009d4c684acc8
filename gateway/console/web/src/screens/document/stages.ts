import { timestampMs } from "@bufbuild/protobuf/wkt";
import { type DocumentError, DocumentState } from "@v1/document_pb";
import type { Event } from "@v1/event_pb";
import { isPendingState } from "../documents/filter";

const failures: Record<string, string> = {
  fetch: "Fetching failed",
  parse: "Parsing failed",
  chunk: "Chunking failed",
  embed: "Embedding failed",
  index: "Indexing failed",
};

export function describeError({ stage, message, reason }: DocumentError): string {
  return `${failures[stage] ?? "Processing failed"}: ${(message || reason).replace(/\.$/, "")}.`;
}

/** The journal has events only where work becomes durable, so some states share a stage. */
const stageNames: Partial<Record<DocumentState, string>> = {
  [DocumentState.FETCHING]: "Fetching",
  [DocumentState.PARSING]: "Parsing and chunking",
  [DocumentState.CHUNKING]: "Parsing and chunking",
  [DocumentState.EMBEDDING]: "Embedding and indexing",
  [DocumentState.INDEXING]: "Embedding and indexing",
};

/** The interval between two consecutive events of a document. */
export interface Stage {
  name: string;
  begin: Event;
  /** `end` and `ms` are missing while the stage is running. */
  end?: Event;
  ms?: number;
  /** The number of the attempt; 0 while waiting, and if the earlier attempts are unknown. */
  attempt: number;
}

export interface Version {
  number: bigint;
  added?: Event;
  last: Event;
  tries: number;
  stages: Stage[];
}

export function msOf(event: Event): number {
  return event.time ? timestampMs(event.time) : 0;
}

/** Groups a document's events into versions, newest first. */
export function versionsOf(all: Event[]): Version[] {
  const events = all.filter((event) => event.version > 0n);
  const versions: Version[] = [];
  for (const [i, event] of events.entries()) {
    let [version] = versions;
    if (version?.number !== event.version) {
      version = {
        number: event.version,
        added: event.type === "document.added" ? event : undefined,
        last: event,
        tries: 0,
        stages: [],
      };
      versions.unshift(version);
    }
    // A run that was paused for another document resumes as the same attempt.
    if (version.added && event.type === "document.started" && version.last.type !== "document.paused") version.tries++;
    version.last = event;
    if (isPendingState(event.state)) {
      const end = events[i + 1];
      const work = stageNames[event.state];
      version.stages.push({
        name: work ?? (event.error ? "Waiting to retry" : "Queued"),
        begin: event,
        end,
        ms: end && Math.max(0, msOf(end) - msOf(event)),
        attempt: work ? version.tries : 0,
      });
    }
  }
  return versions;
}
