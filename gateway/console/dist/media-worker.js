// The service worker that lets the console's player stream a recording. A media element cannot send a credential, so
// this worker passes its range requests to the page that owns it, which calls the API. The worker stores nothing.

const prefix = new URL("media/", location.href).href;

addEventListener("install", () => skipWaiting());

// A page that was loaded before this worker existed, or with a forced reload, asks to be controlled.
addEventListener("message", (event) => event.waitUntil(clients.claim()));

addEventListener("fetch", (event) => {
  const { url, destination } = event.request;
  if (url.startsWith(prefix) && (destination === "audio" || destination === "video")) {
    event.respondWith(respond(event));
  }
});

/** Responds with the first part of the requested range. The media element then requests the rest. */
async function respond({ request, clientId }) {
  const page = await clients.get(clientId);
  if (!page) return Response.error();

  const [, first = 0, last = Infinity] = /^bytes=(\d+)-(\d+)?$/.exec(request.headers.get("Range") ?? "") ?? [];
  const offset = Number(first);
  const part = await new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => resolve(data);
    page.postMessage({ url: request.url, offset, length: Number(last) - offset + 1 }, [port2]);
  });
  if (!part) return Response.error();

  const { data, size } = part;
  if (data.size === 0) return new Response(null, { status: 416, headers: { "Content-Range": `bytes */${size}` } });
  const headers = {
    "Accept-Ranges": "bytes",
    "Content-Length": data.size,
    "Content-Range": `bytes ${offset}-${offset + data.size - 1}/${size}`,
    "Content-Type": data.type,
  };
  return new Response(data, { status: 206, headers });
}
