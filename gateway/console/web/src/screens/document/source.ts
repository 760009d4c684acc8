import { DocumentService } from "@v1/document_pb";
import { api } from "../../api/calls";

/** Downloads the source file of a version. */
export async function downloadSource(name: string, version: bigint, signal?: AbortSignal): Promise<Blob> {
  const pieces: Blob[] = [];
  for await (const { data } of api(DocumentService).downloadDocument({ name, version }, { signal, timeoutMs: 0 })) {
    pieces.push(new Blob([data as BlobPart]));
  }
  return new Blob(pieces);
}
