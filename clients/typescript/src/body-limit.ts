import { GranaryError, proxyBodyLimit } from "./errors.js";

/** The API's maximum for one part of an upload, and its minimum for all parts but the last. */
export const maxPartBytes = 4 << 20;
const minPartBytes = 64 << 10;

/** Reports whether a proxy has rejected a request as too large. The server has then not applied it. */
export function exceedsBodyLimit(error: unknown): boolean {
  return error instanceof GranaryError && error.reason === proxyBodyLimit;
}

/** Sends items in one call, and returns its results. Whenever a proxy rejects a call, it sends both halves instead. */
export async function inHalves<T, R>(items: T[], send: (items: T[]) => Promise<R[]>): Promise<R[]> {
  try {
    return await send(items);
  } catch (error) {
    if (!exceedsBodyLimit(error) || items.length < 2) {
      throw error;
    }
  }

  const half = items.length >> 1;
  return [...(await inHalves(items.slice(0, half), send)), ...(await inHalves(items.slice(half), send))];
}

/** Uploads content in parts, smaller ones if a proxy rejects them, and returns the upload token. */
export async function uploadParts(
  content: Blob,
  append: (request: { uploadToken: string; data: Uint8Array }) => Promise<{ uploadToken: string }>,
  onProgress?: (share: number) => void,
): Promise<string> {
  let uploadToken = "";
  let partBytes = maxPartBytes;
  let rejection: unknown;

  for (let at = 0; at < content.size; ) {
    const data = new Uint8Array(await content.slice(at, at + partBytes).arrayBuffer());
    try {
      ({ uploadToken } = await append({ uploadToken, data }));
      at += partBytes;
      onProgress?.(Math.min(1, at / content.size));
    } catch (error) {
      if (!exceedsBodyLimit(error) || partBytes <= minPartBytes) {
        // The server limits the number of parts, so small ones are not enough for a very large file.
        const hasTooManyParts = rejection && error instanceof GranaryError && error.reason === "UPLOAD_INVALID";
        throw hasTooManyParts ? rejection : error;
      }
      partBytes /= 2;
      rejection = error;
    }
  }
  return uploadToken;
}
