import { backoff, sleep } from "@granary/retry";
import { Value } from "./value";

/** The server's base URL, without a trailing slash. */
export const serverUrl = new URL("..", document.baseURI).href.slice(0, -1);

/** True while the server is unreachable. */
export const offline = new Value(false);

export async function isServerReachable(): Promise<boolean> {
  try {
    return (await fetch(`${serverUrl}/health`, { cache: "no-store", signal: AbortSignal.timeout(10_000) })).ok;
  } catch {
    return false;
  }
}

let probing: Promise<void> | undefined;

/** Polls until the server is reachable. Meanwhile, the layout shows the outage banner. */
export function waitForServer(): Promise<void> {
  probing ??= (async () => {
    for (let failures = 0; !(await isServerReachable()); failures++) {
      offline.set(true);
      await sleep(backoff(Math.min(failures, 3)));
    }
    probing = undefined;
    if (offline.get()) {
      offline.set(false);
    }
  })();
  return probing;
}
