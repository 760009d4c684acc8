import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { Code, ConnectError } from "@connectrpc/connect";

/** An error returned by the server, or a failure to reach it. */
export class GranaryError extends Error {
  // Written out, since minifiers change the names of classes.
  override name = "GranaryError";
  /** A stable, machine-readable reason, such as KNOWLEDGE_BASE_NOT_FOUND. */
  readonly reason: string;
  /** Details of the error, such as the name of the missing resource. */
  readonly metadata: Record<string, string>;
  /** Validation errors, keyed by request field. */
  readonly fields: Record<string, string>;
  /** Milliseconds to wait before retrying, if known. */
  readonly retryAfterMs: number | undefined;
  /** The request id, for finding the call in the server's log. */
  readonly requestId: string;

  constructor(message: string, told: Partial<Told> = {}, cause?: unknown) {
    super(told.reason ? `${told.reason}: ${message}` : message, { cause });
    this.reason = told.reason ?? "";
    this.metadata = told.metadata ?? {};
    this.fields = told.fields ?? {};
    this.retryAfterMs = told.retryAfterMs;
    this.requestId = told.requestId ?? "";
  }
}

/** The request is invalid. */
export class InvalidArgument extends GranaryError {
  override name = "InvalidArgument";
}
/** The resource is not in a state that allows the operation. */
export class FailedPrecondition extends GranaryError {
  override name = "FailedPrecondition";
}
/** The token is missing, invalid or expired. */
export class Unauthenticated extends GranaryError {
  override name = "Unauthenticated";
}
/** The caller lacks the required permission. */
export class PermissionDenied extends GranaryError {
  override name = "PermissionDenied";
}
/** The resource does not exist, or the caller cannot view it. */
export class NotFound extends GranaryError {
  override name = "NotFound";
}
/** The resource already exists. */
export class AlreadyExists extends GranaryError {
  override name = "AlreadyExists";
}
/** A quota or rate limit was exceeded. */
export class ResourceExhausted extends GranaryError {
  override name = "ResourceExhausted";
}
/** The request conflicts with a concurrent change. */
export class Aborted extends GranaryError {
  override name = "Aborted";
}
/** The server or one of its dependencies is unavailable. */
export class Unavailable extends GranaryError {
  override name = "Unavailable";
}
/** The call timed out. A write may still have been applied. */
export class DeadlineExceeded extends GranaryError {
  override name = "DeadlineExceeded";
}
/** The server does not implement this method. */
export class Unimplemented extends GranaryError {
  override name = "Unimplemented";
}
/** An internal server error. The server's log has the cause under the request id. */
export class Internal extends GranaryError {
  override name = "Internal";
}
/** The caller cancelled the call. */
export class Canceled extends GranaryError {
  override name = "Canceled";
}

/** A document was added but its processing failed. The reason is that of the document's error. */
export class ProcessingFailed extends GranaryError {
  override name = "ProcessingFailed";
}

/** Some sources could not be added or processed. The others succeeded. */
export class AddFailed<Added> extends Error {
  override name = "AddFailed";

  constructor(
    /** The documents that were added successfully. */
    readonly added: Added[],
    /** The error of each failed source. */
    readonly failures: Map<string, unknown>,
  ) {
    const [first] = failures;
    super(
      `${failures.size} of ${added.length + failures.size} sources failed; first error: ${first?.[0]}: ${first?.[1]}`,
    );
  }
}

const kinds: Partial<Record<Code, typeof GranaryError>> = {
  [Code.InvalidArgument]: InvalidArgument,
  [Code.FailedPrecondition]: FailedPrecondition,
  [Code.Unauthenticated]: Unauthenticated,
  [Code.PermissionDenied]: PermissionDenied,
  [Code.NotFound]: NotFound,
  [Code.AlreadyExists]: AlreadyExists,
  [Code.ResourceExhausted]: ResourceExhausted,
  [Code.Aborted]: Aborted,
  [Code.Unavailable]: Unavailable,
  [Code.DeadlineExceeded]: DeadlineExceeded,
  [Code.Unimplemented]: Unimplemented,
  [Code.Internal]: Internal,
  [Code.Canceled]: Canceled,
};

interface Told {
  reason: string;
  metadata: Record<string, string>;
  fields: Record<string, string>;
  retryAfterMs: number | undefined;
  requestId: string;
}

/** The reason of the error for a proxy's HTTP status 413. The server's RPCs never respond with that status. */
export const proxyBodyLimit = "PROXY_BODY_LIMIT";

/** Converts a thrown value into a typed error. */
export function errorOf(thrown: unknown): GranaryError {
  if (thrown instanceof GranaryError) {
    return thrown;
  }
  const error = ConnectError.from(thrown);
  // What fetch throws is a TypeError; a stream that was cut off ends without its last message.
  if (error.code === Code.Unknown && (error.cause instanceof TypeError || typeof error.cause === "string")) {
    const why = error.cause instanceof TypeError && error.cause.cause ? error.cause.cause : error.cause;
    return new Unavailable(`lost the connection: ${why}`, { reason: "UNAVAILABLE" }, error);
  }
  // Connect reports the status of a response that is not its own only in the message.
  if (error.code === Code.Unknown && error.rawMessage === "HTTP 413") {
    const message =
      "A proxy in front of the server rejected the request as too large (HTTP 413). " +
      "Raise its limit, which in nginx is client_max_body_size.";
    return new InvalidArgument(message, { reason: proxyBodyLimit }, error);
  }
  const told: Partial<Told> = {
    reason: (Code[error.code] ?? "unknown").replace(/(?<=[a-z])(?=[A-Z])/g, "_").toUpperCase(),
    requestId: error.metadata.get("x-request-id") ?? "",
  };
  for (const detail of error.details) {
    if ("type" in detail) {
      read(detail.type, detail.value, told);
    }
  }
  return new (kinds[error.code] ?? GranaryError)(error.rawMessage, told, error);
}

function read(type: string, value: Uint8Array, told: Partial<Told>): void {
  const fields = decode(value);
  switch (type) {
    case "google.rpc.ErrorInfo":
      told.reason = text(fields, 1);
      told.metadata = pairs(fields, 3);
      break;
    case "google.rpc.BadRequest":
      told.fields = pairs(fields, 1);
      break;
    case "google.rpc.RetryInfo": {
      const delay = decode(bytes(fields, 1));
      told.retryAfterMs = Number(delay.get(1)?.[0] ?? 0) * 1000 + Number(delay.get(2)?.[0] ?? 0) / 1e6;
    }
  }
}

type Fields = Map<number, (Uint8Array | number)[]>;

/** Decodes the protobuf wire format by field number. Error details hold only varints and strings. */
function decode(data: Uint8Array): Fields {
  const fields: Fields = new Map();
  const reader = new BinaryReader(data);
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    const value = type === WireType.LengthDelimited ? reader.bytes() : Number(reader.int64());
    fields.set(number, [...(fields.get(number) ?? []), value]);
  }
  return fields;
}

function bytes(fields: Fields, number: number): Uint8Array {
  const value = fields.get(number)?.at(-1);
  return value instanceof Uint8Array ? value : new Uint8Array();
}

function text(fields: Fields, number: number): string {
  return new TextDecoder().decode(bytes(fields, number));
}

function pairs(fields: Fields, number: number): Record<string, string> {
  const entries = (fields.get(number) ?? []).map((entry) => decode(entry as Uint8Array));
  return Object.fromEntries(entries.map((entry) => [text(entry, 1), text(entry, 2)]));
}
