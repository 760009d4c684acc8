import { DocumentService } from "@v1/document_pb";
import { api } from "../../api/calls";

/** The bytes that a version was made of. */
export async function sourceOf(name: string, version: bigint, signal?: AbortSignal): Promise<Blob> {
  const pieces: Blob[] = [];
  for await (const { data } of api(DocumentService).downloadDocument({ name, version }, { signal, timeoutMs: 0 })) {
    pieces.push(new Blob([data as BlobPart]));
  }
  return new Blob(pieces);
}

/** Has the browser save bytes. They go without their type, so that a user's HTML is never shown as a page of ours. */
export function save(name: string, content: BlobPart): void {
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
