import { base64Encode } from "@bufbuild/protobuf/wire";
import { type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";

/**
 * Lets JSON.stringify encode a message and every message in it, which would otherwise throw on bigint.
 * Integers become numbers, or strings beyond 2^53. Timestamps become RFC 3339 strings, and bytes base64.
 */
export function serializable<T>(value: T): T {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) {
    return value;
  }
  for (const field of Object.values(value)) {
    serializable(field);
  }
  if ("$typeName" in value && typeof value.$typeName === "string") {
    Object.defineProperty(value, "toJSON", { value: toJSON, configurable: true });
  }
  return value;
}

function toJSON(this: { $typeName: string; $unknown?: unknown }): unknown {
  const { $typeName, $unknown, ...fields } = this;
  return $typeName === "google.protobuf.Timestamp" ? timestampDate(this as Timestamp).toISOString() : plain(fields);
}

function plain(value: unknown): unknown {
  if (typeof value === "bigint") {
    return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  }
  if (value instanceof Uint8Array) {
    return base64Encode(value);
  }
  if (Array.isArray(value)) {
    return value.map(plain);
  }
  if (typeof value !== "object" || value === null || ("toJSON" in value && value.toJSON === toJSON)) {
    return value;
  }
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, plain(field)]));
}
