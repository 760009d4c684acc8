import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { Server } from "./server";

/**
 * Runs a test with a stub HTTP service on loopback, and a server that may fetch from no other private
 * address.
 */
export async function withStubService(
  serve: RequestListener,
  run: (server: Server, url: string) => Promise<void>,
  config: (url: string) => object = () => ({}),
): Promise<void> {
  const neighbour = createServer(serve).listen(0, "127.0.0.1");
  await once(neighbour, "listening");
  const { port } = neighbour.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}`;
  const server = new Server({ fetch: { allow_networks: ["127.0.0.1/32"], ports: [port] }, ...config(url) });
  try {
    await run(await server.start(), url);
  } finally {
    await server.remove();
    neighbour.close().closeAllConnections();
  }
}
