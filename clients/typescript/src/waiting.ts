import { ProcessingFailed } from "./errors.js";
import type { Added } from "./kb.js";
import { type DocumentError, DocumentState, type Event, ReaderState } from "./v1.js";

const well = [DocumentState.READY, DocumentState.READY_EMPTY];
const ends = [...well, DocumentState.FAILED, DocumentState.CANCELLED, DocumentState.DELETING];

/** The documents that a caller is waiting for. */
export class Waiting {
  private readonly left: Map<string, Added>;

  constructor(
    added: Added[],
    private readonly failures: Map<string, unknown>,
  ) {
    this.left = new Map(added.map((one) => [one.document.name, one]));
    for (const { document } of added) {
      // Reprocessing an outdated document may take days, and the same source is searchable already.
      const state = document.readerState === ReaderState.REPROCESSING ? DocumentState.READY : document.state;
      this.settle(document.name, document.version, state, document.error);
    }
  }

  get size(): number {
    return this.left.size;
  }

  see(event: Event): void {
    this.settle(event.document, event.version, event.state, event.error);
  }

  private settle(name: string, version: bigint, state: DocumentState, error: DocumentError | undefined): void {
    const one = this.left.get(name);
    if (!one || version < one.document.version || !ends.includes(state)) {
      return;
    }
    this.left.delete(name);
    one.document.state = state;
    if (!well.includes(state)) {
      const reason = error?.reason ?? DocumentState[state];
      const message = error?.message ?? `the document is ${DocumentState[state].toLowerCase()}`;
      this.failures.set(one.source, new ProcessingFailed(message, { reason, metadata: { document: name } }));
    }
  }
}
