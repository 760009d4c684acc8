import type { FeedbackKind } from "@v1/search_pb";
import type { Turn } from "./turn";

// The server does not link a rating to its turn. So the browser remembers them, or a reload would invite a second one.

const storageKey = "granary.ratings";
const maxRemembered = 200;

type Rating = [turn: string, kind: FeedbackKind];

function keyOf({ saved }: Turn): string | undefined {
  return saved && `${saved.conversationId}/${saved.turnId}`;
}

function load(): Rating[] {
  try {
    return JSON.parse(localStorage.getItem(storageKey) ?? "[]");
  } catch {
    return [];
  }
}

/** Returns the last rating that was given to a saved turn in this browser. */
export function recallRating(turn: Turn): FeedbackKind | undefined {
  return load().find(([key]) => key === keyOf(turn))?.[1];
}

export function rememberRating(turn: Turn, kind: FeedbackKind): void {
  const key = keyOf(turn);
  if (!key) return;

  try {
    localStorage.setItem(storageKey, JSON.stringify([[key, kind], ...load()].slice(0, maxRemembered)));
  } catch {
    // The storage is full or turned off. The rating itself has been sent.
  }
}
