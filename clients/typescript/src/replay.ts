import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";

/** A server refuses an import before it reads it, so this only has to exceed what the network buffers. */
const maxReplayBytes = 32 << 20;

/** The requests of a stream, which can be read again unless too many have been sent. */
export class Replay<I extends DescMessage> {
  private readonly rest: AsyncIterator<MessageInitShape<I>>;
  /** Promises, because a refused attempt may still be waiting for a request that the next one needs. */
  private readonly taken: (Promise<Uint8Array | undefined> | undefined)[] = [];
  private bytes = 0;
  private dropped = 0;
  private attempt = 0;

  constructor(
    private readonly schema: I,
    requests: AsyncIterable<MessageInitShape<I>>,
  ) {
    this.rest = requests[Symbol.asyncIterator]();
  }

  /** Ends the current reader, and returns whether another could start from the beginning. */
  rewind(): boolean {
    this.attempt++;
    return this.dropped === 0;
  }

  /** Yields all requests. */
  async *read(attempt = this.attempt): AsyncGenerator<MessageInitShape<I>> {
    for (let at = 0; attempt === this.attempt; at++) {
      while (this.bytes > maxReplayBytes && this.dropped < at) {
        this.taken[this.dropped++] = undefined;
      }

      this.taken[at] ??= this.take();
      const data = await this.taken[at];
      if (data === undefined) {
        return;
      }
      yield fromBinary(this.schema, data) as MessageInitShape<I>;
    }
  }

  /** Lets the source of the requests clean up. */
  close(): void {
    this.rest.return?.().catch(() => undefined);
  }

  /** Copies the next request, because the caller may reuse its buffer. */
  private async take(): Promise<Uint8Array | undefined> {
    const next = await this.rest.next();
    if (next.done) {
      return undefined;
    }

    const data = toBinary(this.schema, create(this.schema, next.value));
    this.bytes += data.length;
    return data;
  }
}
