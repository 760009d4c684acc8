import { type Timestamp, timestampFromMs } from "@bufbuild/protobuf/wkt";

/** A moment as a field of type datetime-local has it. */
export function localTime(ms: number): string {
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** The latest that such a field takes: timestamps have years of four digits. */
export const latestTime = "9999-01-01T00:00";

/** Of the text of such a field, or of an address. What is no time is none. */
export function timestampOf(text: string | null): Timestamp | undefined {
  const ms = Date.parse(text ?? "");
  return ms <= Date.parse(latestTime) ? timestampFromMs(Math.max(0, ms)) : undefined;
}
