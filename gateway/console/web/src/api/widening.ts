import type { DescMessage, DescMethodUnary, MessageInitShape } from "@bufbuild/protobuf";
import type { ContextValues, UnaryResponse } from "@connectrpc/connect";
import { errorOf } from "@granary/errors";
import { Repeating } from "@granary/retry";

const wideningHeader = "Granary-Widening";

/** The headers of a call whose button has already said who gains access. */
export const acceptingWidening = { [wideningHeader]: "warn" };

/** Returns headers with which the server refuses a call that admits more readers or raises a role. */
export function refusingWidening(header?: HeadersInit): Headers {
  const headers = new Headers(header);
  headers.set(wideningHeader, headers.get(wideningHeader) ?? "refuse");
  return headers;
}

/** The answers for uploads, by their rule. Files that are added together share that object, and so one question. */
const answers = new WeakMap<object, boolean>();

/**
 * Returns if an error is such a refusal and the user wants the change anyway. Otherwise it throws. The question is the
 * browser's own, because it must appear above any dialog, and hold up concurrent uploads.
 */
export function confirmWidening(thrown: unknown, rule: object = {}): void {
  const { reason, message } = errorOf(thrown);
  if (reason !== "ACCESS_WIDENING") {
    throw thrown;
  }

  const question = `${message.replace(`${reason}: `, "")}\n\nWiden access?`;
  const isConfirmed = answers.get(rule) ?? window.confirm(question);
  answers.set(rule, isConfirmed);
  if (!isConfirmed) {
    throw new Error("This was not saved, because it would widen access.");
  }
}

interface Upload {
  spec?: { access?: object };
  uploads?: Upload[];
}

/** A transport that asks the user before any unary call widens access. */
export class ConfirmingTransport extends Repeating {
  override async unary<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    signal: AbortSignal | undefined,
    timeoutMs: number | undefined,
    header: HeadersInit | undefined,
    input: MessageInitShape<I>,
    context?: ContextValues,
  ): Promise<UnaryResponse<I, O>> {
    try {
      return await super.unary(method, signal, timeoutMs, refusingWidening(header), input, context);
    } catch (thrown) {
      const { spec, uploads } = input as Upload;
      confirmWidening(thrown, (spec ?? uploads?.[0]?.spec)?.access);
      return await super.unary(method, signal, timeoutMs, header, input, context);
    }
  }
}
