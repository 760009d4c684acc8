import { type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";
import type { ReactNode } from "react";
import { useValue, Value } from "../api/value";

const relative = new Intl.RelativeTimeFormat("en", { numeric: "auto" });
const exact = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "long" });
const units = [
  ["year", 31_536_000],
  ["month", 2_592_000],
  ["day", 86_400],
  ["hour", 3600],
  ["minute", 60],
] as const;

const ticks = new Value(0);
setInterval(() => ticks.set(ticks.get() + 1), 5000);

/** "5 minutes ago" or "in 2 hours", kept up to date. */
export function RelativeTime({ time, otherwise = "never" }: { time?: Timestamp; otherwise?: string }): ReactNode {
  useValue(ticks);
  if (!time) {
    return otherwise;
  }
  const date = timestampDate(time);
  const seconds = (date.getTime() - Date.now()) / 1000;
  const [unit, size] = units.find(([, size]) => Math.abs(seconds) >= 1.5 * size) ?? (["second", 1] as const);
  return (
    <time dateTime={date.toISOString()} title={exact.format(date)}>
      {relative.format(Math.round(seconds / size), unit)}
    </time>
  );
}
