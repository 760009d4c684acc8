import { type Document, DocumentService } from "@v1/document_pb";
import { api } from "../../api/calls";
import { idOf } from "../../ui/format";
import { saveFile } from "../../ui/saveFile";

/** A range of bytes. A length of 0 reaches to the end. */
export interface ByteRange {
  offset: number;
  length: number;
}

/** Downloads the source file of a version, or a range of it. */
export async function downloadSource(
  name: string,
  version: bigint,
  signal?: AbortSignal,
  { offset, length }: ByteRange = { offset: 0, length: 0 },
): Promise<Blob> {
  const request = { name, version, offset: BigInt(offset), length: BigInt(length) };
  const pieces: Blob[] = [];
  for await (const { data } of api(DocumentService).downloadDocument(request, { signal, timeoutMs: 0 })) {
    pieces.push(new Blob([data as BlobPart]));
  }
  return new Blob(pieces);
}

/** Saves the source file of a version under the document's name. Version 0 is the newest. */
export async function saveSource({ name, displayName, verification }: Document, version: bigint): Promise<void> {
  const fileName = verification ? `${idOf(name)}.md` : idOf(displayName || name);
  saveFile(fileName, await downloadSource(name, version));
}
