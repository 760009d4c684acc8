import { type Timestamp, timestampDate } from "@bufbuild/protobuf/wkt";
import type { ReactNode } from "react";
import { RelativeTime } from "../../ui/RelativeTime";

const secondsPerDay = 86_400;
const day = new Intl.DateTimeFormat("en", { day: "numeric", month: "short", timeZone: "UTC" });

/** Says when a question came up. One without an author has only its day. */
export function When({ time }: { time: Timestamp }): ReactNode {
  const isDay = time.nanos === 0 && Number(time.seconds) % secondsPerDay === 0;
  return isDay ? day.format(timestampDate(time)) : <RelativeTime time={time} />;
}
