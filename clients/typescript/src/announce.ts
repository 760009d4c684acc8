import { inHalves } from "./body-limit.js";
import { GranaryError, Unimplemented } from "./errors.js";

const maxAnnouncedFiles = 1000;

/** A file that is about to be added. */
export interface Arrival {
  origin: string;
  /** Returns the SHA-256 hash of the content in hexadecimal, or "" if that is unknown. */
  sha256?: () => Promise<string>;
}

/**
 * Tells the server which files are about to come, so that the rules of their folders can follow them from another
 * path. A file that is added alone is no tree, and needs no call.
 */
export async function announce(
  arrivals: Arrival[],
  send: (files: { origin: string; sha256: string }[]) => Promise<{ noRules: boolean }>,
): Promise<void> {
  const all = arrivals.filter(({ origin }) => origin);
  if (all.length < 2) {
    return;
  }

  for (let at = 0; at < all.length; at += maxAnnouncedFiles) {
    const files = [];
    for (const { origin, sha256 } of all.slice(at, at + maxAnnouncedFiles)) {
      // The upload reports a file that cannot be read.
      files.push({ origin, sha256: (await sha256?.().catch(() => "")) ?? "" });
    }

    try {
      const [response] = await inHalves(files, async (part) => [await send(part)]);
      if (response?.noRules) {
        return;
      }
    } catch (error) {
      const isEarlierRelease =
        error instanceof Unimplemented || (error instanceof GranaryError && error.reason === "UPGRADE_UNFINISHED");
      if (isEarlierRelease) {
        return;
      }
      throw error;
    }
  }
}
