import type { Item } from "./sources.js";

/** The browser implementation, which has no file system. */
export function filesOf(path: string): Promise<Item[]> {
  throw new TypeError(`${path}: file paths work only in Node.js; pass a File, or text as new Blob([text])`);
}

/** Returns no id, so that the server generates one. */
export async function idOf(_name: string): Promise<string> {
  return "";
}
