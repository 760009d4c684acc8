import type { DescMessage, DescMethodStreaming, DescMethodUnary, MessageInitShape } from "@bufbuild/protobuf";
import type { ContextValues, StreamResponse, Transport, UnaryResponse } from "@connectrpc/connect";
import { errorOf, type GranaryError, ResourceExhausted, Unavailable } from "./errors.js";
import { serializable } from "./json.js";
import { Replay } from "./replay.js";
import { checkMessage } from "./strict.js";
import { parseWarnings } from "./warnings.js";

/** The maximum total backoff of one call. */
export const budgetMs = 30_000;

/** The streams that a refusal leaves without effect, and that no caller repeats by itself. */
const transfers = /^((Export|Import)(KnowledgeBase|Tenant)|ExportAudit|Download(Document|File))$/;

/**
 * A transport that retries transient failures and throws typed errors. All attempts carry the same
 * idempotency key, so every unary call is safe to retry.
 */
export class Repeating implements Transport {
  /** Whether the server has ever responded. If not, it is probably misconfigured rather than restarting. */
  private reached = false;

  constructor(
    private readonly to: Transport,
    private readonly onWarning?: (warning: string, method: string) => void,
  ) {}

  private reportWarnings({ header, method }: UnaryResponse | StreamResponse): void {
    for (const warning of parseWarnings(new Headers(header))) {
      this.onWarning?.(warning, method.name);
    }
  }

  async unary<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    signal: AbortSignal | undefined,
    timeoutMs: number | undefined,
    header: HeadersInit | undefined,
    input: MessageInitShape<I>,
    context?: ContextValues,
  ): Promise<UnaryResponse<I, O>> {
    checkMessage(method.input, input);
    const headers = new Headers(header);
    const own = (input as { requestId?: string }).requestId;
    if (!headers.has("Idempotency-Key")) {
      headers.set("Idempotency-Key", own || newKey());
    }
    for (let failures = 0, left = budgetMs; ; failures++) {
      try {
        const answer = await this.to.unary(method, signal, timeoutMs, headers, input, context);
        this.reached = true;
        this.reportWarnings(answer);
        serializable(answer.message);
        return answer;
      } catch (thrown) {
        const error = errorOf(thrown);
        this.reached ||= error.requestId !== "";
        const pause = pauseAfter(error, failures);
        if (pause === undefined || pause > left || !this.reached) {
          throw error;
        }
        left -= pause;
        await sleep(pause, signal);
      }
    }
  }

  async stream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodStreaming<I, O>,
    signal: AbortSignal | undefined,
    timeoutMs: number | undefined,
    header: HeadersInit | undefined,
    input: AsyncIterable<MessageInitShape<I>>,
    context?: ContextValues,
  ): Promise<StreamResponse<I, O>> {
    const requests = method.methodKind === "server_streaming" ? await checked(method.input, input) : input;
    // A stream may last for days, unless somebody says how long.
    const open = (from: typeof input) => this.to.stream(method, signal, timeoutMs ?? 0, header, from, context);
    try {
      const isTransfer = transfers.test(method.name);
      const answer = await (isTransfer ? transfer(open, new Replay(method.input, requests), signal) : open(requests));
      this.reached = true;
      this.reportWarnings(answer);
      return { ...answer, message: typed(answer.message) };
    } catch (thrown) {
      throw errorOf(thrown);
    }
  }
}

/** Repeats a stream that the server refuses as busy or rate-limited before its first response. */
async function transfer<I extends DescMessage, O extends DescMessage>(
  open: (requests: AsyncIterable<MessageInitShape<I>>) => Promise<StreamResponse<I, O>>,
  requests: Replay<I>,
  signal: AbortSignal | undefined,
): Promise<StreamResponse<I, O>> {
  try {
    for (let failures = 0, left = budgetMs; ; failures++) {
      try {
        const answer = await open(requests.read());
        const messages = answer.message[Symbol.asyncIterator]();
        return { ...answer, message: resumed(await messages.next(), messages) };
      } catch (thrown) {
        const error = errorOf(thrown);
        const pause = error instanceof ResourceExhausted ? pauseAfter(error, failures) : undefined;
        if (pause === undefined || pause > left || !requests.rewind()) {
          throw error;
        }
        left -= pause;
        await sleep(pause, signal);
      }
    }
  } finally {
    requests.close();
  }
}

/** Yields a message that has been read ahead, and then the others. */
async function* resumed<T>(first: IteratorResult<T>, rest: AsyncIterator<T>): AsyncGenerator<T> {
  if (!first.done) {
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
}

/** Checks the one request of a server stream before it is sent. */
async function checked<T>(schema: DescMessage, input: AsyncIterable<T>): Promise<AsyncIterable<T>> {
  const requests: T[] = [];
  for await (const request of input) {
    checkMessage(schema, request);
    requests.push(request);
  }
  return (async function* () {
    yield* requests;
  })();
}

async function* typed<T>(messages: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    for await (const message of messages) {
      yield serializable(message);
    }
  } catch (thrown) {
    throw errorOf(thrown);
  }
}

/**
 * Returns the milliseconds to wait before a retry, or undefined if the error is not retryable. A rate
 * limit is retried because it says when it resets. An exhausted quota is not.
 */
export function pauseAfter(error: GranaryError, failures: number): number | undefined {
  const passes =
    error instanceof Unavailable ||
    (error instanceof ResourceExhausted && (error.retryAfterMs !== undefined || error.reason === "BUSY"));
  return passes ? error.retryAfterMs || backoff(failures) : undefined;
}

/** Exponential backoff with jitter, from 0.2 to 5 seconds. */
export function backoff(failures: number): number {
  return Math.min(5000, 200 * 2 ** failures) * (0.5 + Math.random() / 2);
}

/** Resolves after the delay, or early if the signal aborts. The caller checks the signal. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener("abort", end);
    if (signal?.aborted) {
      end();
    }
  });
}

/** Generates an idempotency key. randomUUID is unavailable on pages without TLS. */
function newKey(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
