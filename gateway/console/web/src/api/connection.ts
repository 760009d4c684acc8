import { backoff, sleep } from "@granary/retry";
import { Value } from "./value";

/** The server's address, without a slash at its end. */
export const serverUrl = new URL("..", document.baseURI).href.slice(0, -1);

/** The server does not answer. */
export const away = new Value(false);

export async function serverAnswers(): Promise<boolean> {
  try {
    return (await fetch(`${serverUrl}/health`, { cache: "no-store", signal: AbortSignal.timeout(10_000) })).ok;
  } catch {
    return false;
  }
}

let probing: Promise<void> | undefined;

/** For who has lost the connection: ends when the server answers. Until then the frame says that it is away. */
export function whenBack(): Promise<void> {
  probing ??= (async () => {
    for (let failures = 0; !(await serverAnswers()); failures++) {
      away.set(true);
      await sleep(backoff(Math.min(failures, 3)));
    }
    probing = undefined;
    if (away.get()) {
      away.set(false);
    }
  })();
  return probing;
}
