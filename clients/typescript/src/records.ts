import type { Client } from "@connectrpc/connect";
import { type AccessOptions, accessKeys, accessOf } from "./access.js";
import { inHalves } from "./body-limit.js";
import { type AddOptions, describe, flatten, type Metadata } from "./sources.js";
import { checkKeys } from "./strict.js";
import type { DocumentService, FieldRoles, RecordResult } from "./v1.js";

type Documents = Client<typeof DocumentService>;

/** A small document, such as a ticket or a product. Its metadata replaces that of an existing one. */
export interface DocumentRecord extends AccessOptions, Pick<AddOptions, "name" | "mediaType" | "metadata" | "date"> {
  id: string;
  /** The record as an object. Each field is searched, can be filtered by, and is returned in `hit.record`. */
  fields?: object;
  /** Names the fields with a special meaning, if their names do not tell. */
  roles?: Partial<Pick<FieldRoles, "id" | "title" | "text" | "date" | "link">>;
  /** The content as one text, instead of fields. */
  text?: string;
  /** The embedding of the record, for an external model. */
  vector?: Iterable<number>;
}

/** New metadata values by document id. null removes a key. */
export type MetadataChanges = Record<string, Metadata>;

export type Many<T> = Iterable<T> | AsyncIterable<T>;

/** Sends records, and yields the results of each call. */
export async function* upsert(
  documents: Documents,
  request: { parent: string; batch?: string },
  all: Many<DocumentRecord>,
): AsyncGenerator<RecordResult[]> {
  for await (const records of calls(all, recordOf)) {
    yield await inHalves(records, async (part) => {
      return (await documents.batchUpsertDocuments({ ...request, records: part })).results;
    });
  }
}

export async function updateMetadata(
  documents: Documents,
  parent: string,
  changes: MetadataChanges,
): Promise<Record<string, RecordResult>> {
  const results: RecordResult[] = [];
  for await (const updates of calls(Object.entries(changes), updateOf)) {
    const updated = await inHalves(updates, async (part) => {
      return (await documents.batchUpdateDocuments({ parent, updates: part })).results;
    });
    results.push(...updated);
  }
  const ids = Object.keys(changes);
  return Object.fromEntries(results.map((result, i) => [ids[i], result]));
}

function recordOf(record: DocumentRecord) {
  const keys = ["id", "fields", "roles", "text", "name", "mediaType", "metadata", "date", "vector"];
  checkKeys(record, [...accessKeys, ...keys], "a record");
  const { id = "", fields, roles, text = "", name = fields ? "" : id, mediaType = "", vector = [] } = record;
  return {
    documentId: String(id),
    displayName: String(name),
    text,
    fieldsJson: fields ? jsonOf(fields) : "",
    ...(roles && { roles }),
    mediaType,
    vector: [...vector],
    ...describe(record),
    ...accessOf(record),
  };
}

/** JSON.stringify, except that a bigint becomes a number with all its digits. */
function jsonOf(value: unknown): string {
  if (typeof value === "bigint") {
    return String(value);
  }
  if (Array.isArray(value)) {
    return `[${value.map(jsonOf).join()}]`;
  }
  if (!value || typeof value !== "object" || "toJSON" in value) {
    return JSON.stringify(value) ?? "null";
  }
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  const members = entries.filter(([, member]) => member !== undefined);
  return `{${members.map(([key, member]) => `${JSON.stringify(String(key))}:${jsonOf(member)}`).join()}}`;
}

function updateOf([documentId, metadata]: [string, Metadata]) {
  const removeMetadata = flatten(metadata).flatMap(([key, value]) => (value === null ? [key] : []));
  return { documentId, setMetadata: describe({ metadata }).typedMetadata ?? {}, removeMetadata };
}

/** Converts items, and splits them into lists that fit one call with room for a large last one. */
async function* calls<T, U>(items: Many<T>, convert: (item: T) => U): AsyncGenerator<U[]> {
  let part: U[] = [];
  let size = 0;
  for await (const item of items) {
    part.push(convert(item));
    size += weight(part.at(-1));
    if (part.length === 1000 || size >= 3 << 20) {
      yield part;
      part = [];
      size = 0;
    }
  }
  if (part.length > 0) {
    yield part;
  }
}

/** Estimates bytes. Strings and objects weigh more, because a request is also limited to 100,000 values. */
function weight(value: unknown): number {
  if (value && typeof value === "object") {
    return Object.values(value).reduce((sum: number, inner) => sum + weight(inner), 40);
  }
  return typeof value === "string" ? 40 + value.length : 4;
}
