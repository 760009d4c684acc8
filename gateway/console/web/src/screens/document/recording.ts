import { DocumentService } from "@v1/document_pb";
import { api } from "../../api/calls";
import { type ByteRange, downloadSource } from "./source";

/** The source file of a recording. */
export interface Recording {
  name: string;
  version: bigint;
  mediaType: string;
}

/** A recording is streamed in parts of this size, each of which is an API call. A smaller one is downloaded whole. */
export const PART_BYTES = 4 << 20;

/** How long the service worker may take to start, before the file is downloaded whole. */
const WORKER_TIMEOUT_MS = 10_000;

let lastStream = 0;

/** Streaming needs a service worker, which browsers allow only over HTTPS and on localhost. */
export function canStream(): boolean {
  return "serviceWorker" in navigator;
}

/** Returns a URL of the recording for a media element. It is valid until `closed` aborts. */
export async function openRecording(recording: Recording, closed: AbortSignal): Promise<string> {
  const { name, version, mediaType: type } = recording;
  const size = await sizeOf(recording, closed);
  if (size > PART_BYTES && (await startWorker())) {
    return stream(recording, size, closed);
  }

  const url = URL.createObjectURL(new Blob([await downloadSource(name, version, closed)], { type }));
  closed.addEventListener("abort", () => URL.revokeObjectURL(url));
  return url;
}

/** The document has the size of its newest version, which may not be the one that is played. */
async function sizeOf({ name, version }: Recording, signal: AbortSignal): Promise<number> {
  let size = 0;
  for await (const { sizeBytes } of api(DocumentService).downloadDocument({ name, version, length: 1n }, { signal })) {
    size ||= Number(sizeBytes);
  }
  return size;
}

/** Starts public/media-worker.js, and reports whether it controls this page. */
async function startWorker(): Promise<boolean> {
  if (!canStream()) return false;
  const workers = navigator.serviceWorker;
  if (workers.controller) return true;

  return new Promise((resolve) => {
    setTimeout(() => resolve(false), WORKER_TIMEOUT_MS);
    workers.addEventListener("controllerchange", () => resolve(true), { once: true });
    workers
      .register(new URL("media-worker.js", document.baseURI))
      .then(() => workers.ready)
      .then(({ active }) => active?.postMessage("claim"))
      .catch(() => resolve(false));
  });
}

/** Serves the range requests that the service worker passes on. A failure is reported as no data. */
function stream({ name, version, mediaType: type }: Recording, size: number, closed: AbortSignal): string {
  const url = new URL(`media/${++lastStream}`, document.baseURI).href;

  async function serve({ data: request, ports: [port] }: MessageEvent<ByteRange & { url: string }>): Promise<void> {
    if (request.url !== url) return;
    const range = { offset: request.offset, length: Math.min(request.length, PART_BYTES) };
    const part = await downloadSource(name, version, closed, range).catch(() => undefined);
    port?.postMessage(part && { data: new Blob([part], { type }), size });
  }

  navigator.serviceWorker.addEventListener("message", serve, { signal: closed });
  navigator.serviceWorker.startMessages();
  return url;
}
