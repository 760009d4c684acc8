/** A TimeRange, from protobuf or JSON. */
export interface TimeRange {
  startSeconds?: number;
  endSeconds?: number;
}

/** Formats a position in a recording as players do: 4:07, or 1:04:07. */
export function clockTime(seconds = 0): string {
  const whole = Math.floor(seconds);
  const hours = Math.floor(whole / 3600);
  const minutes = Math.floor(whole / 60) % 60;
  const twoDigits = (n: number): string => String(n).padStart(2, "0");
  return `${hours ? `${hours}:${twoDigits(minutes)}` : minutes}:${twoDigits(whole % 60)}`;
}

/** Formats a range such as 4:07–4:52. Returns "" for a passage without times. */
export function clockRange(time?: TimeRange): string {
  return time ? `${clockTime(time.startSeconds)}–${clockTime(time.endSeconds)}` : "";
}

export function isRecording(mediaType = ""): boolean {
  return /^(audio|video)\//.test(mediaType);
}
