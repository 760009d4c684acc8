import { inHalves, uploadParts } from "@granary/body-limit";
import { InvalidArgument } from "@granary/errors";
import { escapePath, idWithHash } from "@granary/names";
import { batchesOf } from "@granary/sources";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import { type CreateDocumentResponse, DocumentService, type UploadResult } from "@v1/document_pb";
import { api } from "../../api/calls";
import type { Rule } from "../../ui/RuleFields";
import type { PickedFile } from "./filePicker";

/** A file, or the address of a web page. */
export type Source = (PickedFile | { url: string }) & { access?: Rule };

export interface UploadOptions {
  signal?: AbortSignal;
  /** Called with the uploaded fraction of a large file. */
  onProgress?(share: number): void;
}

/** Larger files are uploaded in parts, which shrink if a proxy rejects them. nginx allows 1 MiB by default. */
const maxInlineBytes = 1000 << 10;
/** The maximum size of a document in any tier. */
const maxBytes = 512 << 20;
/** Long enough for one message on a slow connection. */
export const partTimeoutMs = 300_000;

/** Returns the document's name: its URL, or its path below the picked folder, as in the other clients. */
export function nameOf(source: Source): string {
  return "url" in source ? source.url : source.path.slice(source.path.indexOf("/") + 1);
}

/** Adds a source to a knowledge base. The same path or URL always maps to the same document. */
export async function upload(kb: string, source: Source, sending: UploadOptions = {}): Promise<CreateDocumentResponse> {
  const request = await requestFor(kb, source, sending);
  return api(DocumentService).createDocument(request, { signal: sending.signal, timeoutMs: partTimeoutMs });
}

/** Groups the small files among some sources, because each call counts toward the tenant's limit of API calls. */
export function smallFileBatches<S extends Source>(sources: S[]): S[][] {
  const sized = sources.map((source) => ({ source, size: "file" in source ? source.file.size : undefined }));
  return batchesOf(sized).map((batch) => batch.map(({ source }) => source));
}

/**
 * Adds a batch of small files in one call, and returns the results of those that were accepted. Send the others with
 * {@link upload}, which gives each its own error.
 */
export async function uploadBatch(
  kb: string,
  batch: Source[],
  signal?: AbortSignal,
): Promise<Map<Source, UploadResult>> {
  const uploads = [];
  for (const file of batch) {
    const { spec, source } = await requestFor(kb, file, { signal });
    if (source.case !== "data") {
      throw new TypeError(`${nameOf(file)} is not a small file`);
    }
    uploads.push({ spec, data: source.value });
  }

  const options = { signal, timeoutMs: partTimeoutMs };
  const results = await inHalves(uploads, async (part) => {
    return (await api(DocumentService).batchUploadDocuments({ parent: kb, uploads: part }, options)).results;
  });
  const accepted = new Map<Source, UploadResult>();
  batch.forEach((file, at) => {
    if (results[at]?.document) {
      accepted.set(file, results[at]);
    }
  });
  return accepted;
}

/** Builds the request for CreateDocument or AddDraftSource. A large file is uploaded in parts first. */
export async function requestFor(kb: string, source: Source, sending: UploadOptions) {
  const name = nameOf(source);
  // Pages without TLS have no crypto.subtle.
  const documentId = idWithHash(name, bytesToHex(sha256(utf8ToBytes(name))));
  const spec = { knowledgeBase: kb, documentId, displayName: name.normalize().slice(-1024), access: source.access };
  if ("url" in source) {
    return { spec, source: { case: "url", value: source.url } as const };
  }
  // Browsers hide a folder's absolute path. Its name still distinguishes the README.md files of two
  // folders.
  const origin = `upload:///${escapePath(source.path)}`;
  return { spec: { ...spec, origin }, source: await contentOf(source.file, sending) };
}

/** Returns the bytes of a small file, and uploads a larger one in parts. */
export async function contentOf(file: File, { signal, onProgress }: UploadOptions) {
  if (file.size > maxBytes) {
    throw new InvalidArgument("The file exceeds the maximum size of 512 MiB.", { reason: "UPLOAD_TOO_LARGE" });
  }
  if (file.size <= maxInlineBytes) {
    return { case: "data", value: new Uint8Array(await file.arrayBuffer()) } as const;
  }

  const options = { signal, timeoutMs: partTimeoutMs };
  const token = await uploadParts(file, (request) => api(DocumentService).appendUpload(request, options), onProgress);
  return { case: "uploadToken", value: token } as const;
}
