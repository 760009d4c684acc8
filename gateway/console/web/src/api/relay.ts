import type { CustomFetchOptions } from "oauth4webapi";
import { serverUrl } from "./connection";

/** The message of the worker, whose script is relay.js in the server's package signin. */
type Reply = { error: string } | { status: number; headers: [string, string][]; body: string };

/**
 * Posts a form to a tenant's own identity provider. The page's content security policy allows no such origin, so a worker
 * makes the request, under a policy that the server writes for that provider.
 */
export async function postThroughRelay(
  tenant: string,
  url: string,
  { headers, body, signal }: CustomFetchOptions<"POST", URLSearchParams>,
): Promise<Response> {
  const worker = new Worker(`${serverUrl}/console/sign-in/ways/${tenant}/relay.js`);
  try {
    const reply = await new Promise<Reply>((resolve, reject) => {
      worker.onmessage = ({ data }) => resolve(data);
      worker.onerror = () => reject(new Error("The server cannot be reached."));
      signal?.addEventListener("abort", () => reject(signal.reason));
      worker.postMessage({ url, headers, body: body.toString() });
    });

    if ("error" in reply) {
      throw new Error(reply.error);
    }
    return new Response(reply.body || null, { status: reply.status, headers: reply.headers });
  } finally {
    worker.terminate();
  }
}
