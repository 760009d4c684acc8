import { errorOf, type GranaryError, NotFound, PermissionDenied, Unauthenticated, Unavailable } from "@granary/errors";
import { maxBatchFiles } from "@granary/sources";
import { invalidate } from "../../api/calls";
import { offline, waitForServer } from "../../api/connection";
import { session } from "../../api/session";
import { Value } from "../../api/value";
import { type Source, smallFileBatches, type UploadOptions } from "./upload";

export const outcomes = ["added", "updated", "unchanged"] as const;
export type Outcome = (typeof outcomes)[number];

/** The destination of uploads: a knowledge base or a draft. */
export interface Target {
  key: string;
  send(source: Source, sending: UploadOptions): Promise<Outcome>;
  /** Sends small files in one call, and returns the outcomes of those that were accepted. */
  sendBatch?(batch: Source[], signal: AbortSignal): Promise<Map<Source, Outcome>>;
  /** The methods to refetch when the queue is empty. */
  outdates: { name: string }[];
}

/** The upload results since the queue was last empty. */
export interface UploadStats extends Record<Outcome, number> {
  total: number;
  /** Includes the fractions of uploads in progress. */
  sent: number;
  leftOut: number;
  refused: { source: Source; error: GranaryError }[];
  /** Sources that have not been sent yet. */
  waiting: Source[];
  busy: boolean;
}

const maxConcurrent = 3;
const emptyStats = (): UploadStats => ({
  total: 0,
  sent: 0,
  added: 0,
  updated: 0,
  unchanged: 0,
  leftOut: 0,
  refused: [],
  waiting: [],
  busy: false,
});

/** Uploads sources with bounded concurrency. It lives outside React, so that it continues on other screens. */
export class UploadQueue {
  readonly shown = new Value(emptyStats());
  private tally = emptyStats();
  private workers = 0;
  private stopping = new AbortController();
  /** Files that failed in a batch. Each is sent again by itself, which gives it its own error. */
  private readonly failedInBatch = new Set<Source>();

  constructor(private readonly target: Target) {}

  add(sources: Source[], leftOut = 0): void {
    if (!this.workers) {
      this.tally = emptyStats();
      this.stopping = new AbortController();
      this.failedInBatch.clear();
    }
    this.tally.waiting = this.tally.waiting.concat(sources);
    this.tally.total += sources.length;
    this.tally.leftOut += leftOut;
    for (let more = Math.min(maxConcurrent - this.workers, sources.length); more > 0; more--) {
      void this.work();
    }
    this.show();
  }

  /** Requeues the sources that were rejected or not sent. */
  retry(): void {
    this.add([...this.tally.refused.map(({ source }) => source), ...this.tally.waiting]);
  }

  stop(): void {
    this.stopping.abort();
  }

  dismiss(): void {
    this.add([]);
  }

  private show(): void {
    this.shown.set({ ...this.tally, busy: this.workers > 0 });
  }

  private async work(): Promise<void> {
    this.workers++;
    while (this.tally.waiting.length && !this.stopping.signal.aborted) {
      const batch = this.takeBatch();
      await (batch ? this.sendBatch(batch) : this.send(this.tally.waiting.shift() as Source));
    }
    if (--this.workers === 0) {
      this.show();
      void invalidate(...this.target.outdates);
    }
  }

  /** Removes a batch of small files from the front of the queue, if there are enough of them. */
  private takeBatch(): Source[] | undefined {
    const { waiting } = this.tally;
    if (!this.target.sendBatch) {
      return undefined;
    }

    const front = waiting.slice(0, maxBatchFiles);
    const [batch] = smallFileBatches(front.filter((source) => !this.failedInBatch.has(source)));
    if (batch) {
      waiting.splice(0, front.length, ...front.filter((source) => !batch.includes(source)));
    }
    return batch;
  }

  private async sendBatch(batch: Source[]): Promise<void> {
    const { signal } = this.stopping;
    let accepted: Map<Source, Outcome> | undefined;
    try {
      accepted = await this.target.sendBatch?.(batch, signal);
    } catch (thrown) {
      if (signal.aborted || isOutage(errorOf(thrown))) {
        this.tally.waiting.unshift(...batch);
        return signal.aborted ? undefined : waitForServer();
      }
    }

    for (const outcome of accepted?.values() ?? []) {
      this.tally[outcome]++;
      this.tally.sent++;
    }

    const failed = batch.filter((source) => !accepted?.has(source));
    for (const source of failed) {
      this.failedInBatch.add(source);
    }
    this.tally.waiting.unshift(...failed);
    this.show();
  }

  private async send(source: Source): Promise<void> {
    const { signal } = this.stopping;
    let counted = 0;
    const onProgress = (share: number): void => {
      this.tally.sent += share - counted;
      counted = share;
      this.show();
    };
    try {
      const outcome = await this.target.send(source, { signal, onProgress });
      this.tally[outcome]++;
    } catch (thrown) {
      const error = errorOf(thrown);
      if (signal.aborted || isOutage(error)) {
        this.tally.waiting.unshift(source);
        onProgress(0);
        return signal.aborted ? undefined : waitForServer();
      }
      this.tally.refused.push({ source, error });
      if (affectsAllUploads(error)) {
        this.stop();
      }
    }
    onProgress(1);
  }
}

export function isOutage(error: GranaryError): boolean {
  return error instanceof Unavailable && offline.get();
}

/** Reports whether the remaining uploads would fail in the same way, each at the cost of an API call. */
function affectsAllUploads(error: GranaryError): boolean {
  // An access rule refuses only its own folder or document.
  if (error.reason === "ALL_DOCUMENTS_REQUIRED") {
    return false;
  }
  return (
    [NotFound, PermissionDenied, Unauthenticated, Unavailable].some((kind) => error instanceof kind) ||
    ["API_CALL_LIMIT", "DOCUMENT_LIMIT", "STORE_FULL", "TOO_MANY"].includes(error.reason)
  );
}

const queues = new Map<string, UploadQueue>();

export function getUploadQueue(target: Target): UploadQueue {
  const queue = queues.get(target.key) ?? new UploadQueue(target);
  queues.set(target.key, queue);
  return queue;
}

addEventListener("beforeunload", (event) => {
  if ([...queues.values()].some((queue) => queue.shown.get().busy)) {
    event.preventDefault();
  }
});

// One user's uploads must not be sent with the next user's credential, or shown to that user.
session.subscribe(() => {
  if (!session.get().tenant) {
    for (const queue of queues.values()) {
      queue.stop();
    }
    queues.clear();
  }
});
