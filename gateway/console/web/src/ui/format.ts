import type { Duration, Timestamp } from "@bufbuild/protobuf/wkt";

/** The last part of a name such as knowledgeBases/handbook. */
export function idOf(name: string): string {
  return name.slice(name.lastIndexOf("/") + 1);
}

/** The id of the knowledge base in a name such as knowledgeBases/handbook/documents/hours. */
export function kbOf(name: string): string {
  return name.split("/")[1] ?? "";
}

/** 1,200, or with a noun: 1 chunk, 1,200 chunks. */
export function count(n: number | bigint, one?: string, many = `${one}s`): string {
  const digits = n.toLocaleString("en");
  return one ? `${digits} ${Number(n) === 1 ? one : many}` : digits;
}

export function bytes(n: number | bigint): string {
  const power = Math.min(6, Math.floor(Math.log10(Math.max(1, Number(n))) / 3));
  return `${short(Number(n) / 1000 ** power)} ${["B", "kB", "MB", "GB", "TB", "PB", "EB"][power]}`;
}

/** Formats a Duration or a number of milliseconds. */
export function formatDuration(time: Duration | number = 0): string {
  const ms = typeof time === "number" ? time : Number(time.seconds) * 1000 + time.nanos / 1e6;
  if (ms < 1000) {
    return `${short(ms)} ms`;
  }
  if (ms < 120_000) {
    return `${short(ms / 1000)} s`;
  }
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${short(ms / 3_600_000)} h`;
}

/** Formats an enum constant: READY_EMPTY becomes "ready empty". */
export function formatEnum(constant = ""): string {
  return constant.toLowerCase().replaceAll("_", " ");
}

/** Quotes any text as one word for a POSIX shell. */
export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

function short(n: number): string {
  return n.toLocaleString("en", { maximumFractionDigits: n < 1 ? 2 : n < 100 ? 1 : 0 });
}

/** Formats the day of a time, or returns "". Midnight UTC stands for a date without a time, which is the same everywhere. */
export function formatDate(time?: Timestamp): string {
  if (!time) return "";
  const timeZone = time.seconds % 86_400n === 0n ? "UTC" : undefined;
  return new Date(Number(time.seconds) * 1000).toLocaleDateString("en", { dateStyle: "medium", timeZone });
}
