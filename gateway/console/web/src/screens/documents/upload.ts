import { inHalves, uploadParts } from "@granary/body-limit";
import { InvalidArgument } from "@granary/errors";
import { escapePath, idWithHash } from "@granary/names";
import { batchesOf } from "@granary/sources";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import { type CreateDocumentResponse, type Document, DocumentService, type UploadResult } from "@v1/document_pb";
import { api } from "../../api/calls";
import { idOf } from "../../ui/format";
import type { Rule } from "../../ui/RuleFields";
import type { PickedFile } from "./filePicker";
import { uploadPrefix } from "./folders/paths";
import type { PlacedFile } from "./placement/namesakes";

/** A file, or the address of a web page. */
export type Source = (FileSource | { url: string }) & { access?: Rule };

/** A file that has not been placed goes to the top level. */
type FileSource = PickedFile & Partial<Pick<PlacedFile, "origin" | "replaces">>;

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

export function documentIdFor(name: string): string {
  // Pages without TLS have no crypto.subtle.
  return idWithHash(name, bytesToHex(sha256(utf8ToBytes(name))));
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
  const documentId = documentIdFor(name);
  const spec = { knowledgeBase: kb, documentId, displayName: name.normalize().slice(-1024), access: source.access };
  if ("url" in source) {
    return { spec, source: { case: "url", value: source.url } as const };
  }

  // Browsers hide a folder's absolute path. Its name still distinguishes the README.md files of two
  // folders.
  const origin = source.origin ?? uploadPrefix + escapePath(source.path);
  const identity = source.replaces ? nextVersionOf(source.replaces, source.file) : { origin };
  return { spec: { ...spec, ...identity }, source: await contentOf(source.file, sending) };
}

/** Returns the fields of a spec that address a document. It keeps the rule and the metadata, which they leave out. */
function nextVersionOf({ name, displayName, origin, chunking }: Document, file: File) {
  // The server tells some formats apart only by their extension.
  const extension = /\.[a-z][a-z0-9]{0,7}$/i;
  const renamed = displayName.replace(extension, (old) => extension.exec(file.name)?.[0] ?? old);
  return { documentId: idOf(name), displayName: renamed, origin, chunking };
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
