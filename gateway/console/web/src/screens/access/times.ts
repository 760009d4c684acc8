import { type Timestamp, timestampFromMs } from "@bufbuild/protobuf/wkt";

/** Formats a time for a datetime-local input. */
export function localTime(ms: number): string {
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** The maximum of such an input: protobuf timestamps have four-digit years. */
export const latestTime = "9999-01-01T00:00";

/** Parses a time from an input or the URL. Returns undefined if it is invalid. */
export function timestampOf(text: string | null): Timestamp | undefined {
  const ms = Date.parse(text ?? "");
  return ms <= Date.parse(latestTime) ? timestampFromMs(Math.max(0, ms)) : undefined;
}
