/** The limit of the API for a question or a query, in UTF-8. */
export const maxQuestionBytes = 8192;

/** Returns how many characters at the end of a text do not fit into a number of bytes. */
export function excessOf(text: string, maxBytes = maxQuestionBytes): number {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(maxBytes));
  return [...text.slice(read)].length;
}

/** The key code of every key that an input method handles. */
const inputMethodKeyCode = 229;

/**
 * Reports whether an input method handles a key, as when Enter confirms a Japanese word. Safari ends the composition
 * before that Enter arrives, so only the key code tells there.
 */
export function isComposing(event: KeyboardEvent): boolean {
  return event.isComposing || event.keyCode === inputMethodKeyCode;
}

/** Reports whether a key sends a question. Shift and Enter start a new line. */
export function isSendKey(event: KeyboardEvent): boolean {
  return event.key === "Enter" && !event.shiftKey && !isComposing(event);
}
