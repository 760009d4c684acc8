import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { filesOf, idOf } from "#files";
import { type AccessOptions, accessKeys } from "./access.js";
import { type DocumentSpec, type MetadataValue, MetadataValueSchema } from "./v1.js";

/** A file or folder path (Node.js only), a URL, or the content of a document. */
export type Source = string | URL | Blob | Uint8Array<ArrayBuffer>;

type Scalar = string | number | bigint | boolean;

/**
 * Document metadata, for use in search filters. Pass integers beyond 2^53 as a bigint to keep all digits. The values
 * of a nested object get keys such as "author.name". A list of objects is stored as JSON text, and null is left out.
 */
export interface Metadata {
  [key: string]: Scalar | Date | readonly (Scalar | Metadata)[] | Metadata | null | undefined;
}

type FlatValue = Scalar | Date | readonly Scalar[];

/** A chunk that you have made yourself. `headings` go from the outermost in, and `page` counts from 1. */
export type OwnChunk = string | { text: string; headings?: string[]; page?: number; vector?: number[] };

export interface AddOptions extends AccessOptions {
  /** Waits until the documents are processed, not just durably queued. */
  wait?: boolean;
  /** The display name of a single document. */
  name?: string;
  /** The id of a single document. Reusing an id creates a new version of that document. */
  id?: string;
  /** The media type. Default: detected from the name and content. */
  mediaType?: string;
  /** Document metadata, for use in search filters. */
  metadata?: Metadata;
  /** The documents' own date, for ranking by recency. Default: a date in the name, the properties or the title. */
  date?: Date;
  /** When the documents expire and are erased. */
  expires?: Date;
  /** The upload concurrency. Default: 4. */
  concurrency?: number;
  /** @deprecated Use concurrency. */
  atOnce?: number;
}

/** The keys of AddOptions. */
export const addKeys = [
  ...accessKeys,
  "wait",
  "name",
  "id",
  "mediaType",
  "metadata",
  "date",
  "expires",
  "concurrency",
  "atOnce",
];

/** A document to add. */
export interface Item {
  /** The key that identifies the item in results and failures. */
  source: string;
  name: string;
  id: string;
  origin: string;
  url?: string;
  content?: () => Promise<Blob>;
  /** Hashes a file on disk. */
  sha256?: () => Promise<string>;
  /** The size of a file on disk, in bytes. */
  size?: number;
}

// Small files are uploaded in batches, because each call counts toward the tenant's limit of API calls.
const maxBatchedFile = 256 << 10;
const minBatchedFiles = 8;
export const maxBatchFiles = 250;
const maxBatchBytes = 2 << 20;

/** Groups the small files among some items for BatchUploadDocuments. */
export function batchesOf<T extends Pick<Item, "size">>(items: T[]): T[][] {
  const batches: T[][] = [];
  let last: T[] = [];
  let total = 0;
  for (const item of items) {
    if (item.size === undefined || item.size > maxBatchedFile) {
      continue;
    }

    if (batches.length === 0 || last.length === maxBatchFiles || total + item.size > maxBatchBytes) {
      last = [];
      total = 0;
      batches.push(last);
    }
    last.push(item);
    total += item.size;
  }
  return batches.flat().length >= minBatchedFiles ? batches : [];
}

export async function itemsOf(sources: Source[], options: AddOptions): Promise<Item[]> {
  const all: Item[] = [];
  for (const source of sources) {
    if (source instanceof URL || (typeof source === "string" && /^https?:\/\//.test(source))) {
      const url = String(source);
      all.push({ source: url, name: url, id: await idOf(url), origin: "", url });
    } else if (typeof source === "string") {
      all.push(...(await filesOf(source)));
    } else {
      const content = source instanceof Blob ? source : new Blob([source]);
      const name = options.name ?? (source as Partial<File>).name ?? options.id ?? "text.txt";
      all.push({ source: name, name, id: "", origin: "", content: async () => content });
    }
  }
  const [only] = all;
  if (only && (options.name || options.id)) {
    if (all.length > 1) {
      throw new TypeError("the options name and id can be used only with a single document");
    }
    // An explicit id identifies the document regardless of its path.
    all[0] = {
      ...only,
      name: options.name ?? only.name,
      id: options.id ?? only.id,
      origin: options.id ? "" : only.origin,
    };
  }
  return all;
}

/** Returns the typed metadata, the date and the expiry for a document spec. */
export function describe(
  options: AddOptions,
): Partial<Pick<DocumentSpec, "typedMetadata" | "documentTime" | "expiration">> {
  const typedMetadata = Object.fromEntries(
    flatten(options.metadata ?? {}).flatMap(([key, value]) => (value === null ? [] : [[key, metadataValue(value)]])),
  );
  const described = { typedMetadata, ...(options.date ? { documentTime: timestampFromDate(options.date) } : {}) };
  if (!options.expires) {
    return described;
  }
  return { ...described, expiration: { case: "expireTime", value: timestampFromDate(options.expires) } };
}

/** Lists the keys and values of metadata, with keys such as "author.name" for nested objects. */
export function flatten(metadata: Metadata, prefix = ""): [string, FlatValue | null][] {
  return Object.entries(metadata).flatMap(([key, value]): [string, FlatValue | null][] => {
    if (value === undefined) {
      return [];
    }
    if (isNested(value)) {
      return flatten(value, `${prefix}${key}.`);
    }
    if (Array.isArray(value) && value.some(isNested)) {
      return [[prefix + key, JSON.stringify(value, (_, inner) => (typeof inner === "bigint" ? String(inner) : inner))]];
    }
    return [[prefix + key, value as FlatValue | null]];
  });
}

function isNested(value: unknown): value is Metadata {
  return Object.prototype.toString.call(value) === "[object Object]";
}

function metadataValue(value: FlatValue): MetadataValue {
  if (typeof value === "object" && "map" in value) {
    return create(MetadataValueSchema, { value: { case: "list", value: { values: value.map(metadataValue) } } });
  }
  return create(MetadataValueSchema, typeof value === "bigint" ? integer(value) : { value: typed(value) });
}

function integer(value: bigint): Partial<Pick<MetadataValue, "value" | "decimal">> {
  return Number.isSafeInteger(Number(value)) ? { value: typed(Number(value)) } : { decimal: String(value) };
}

function typed(value: string | number | boolean | Date): MetadataValue["value"] {
  switch (typeof value) {
    case "string":
      return { case: "text", value };
    case "number":
      return { case: "number", value };
    case "boolean":
      return { case: "boolean", value };
    default:
      return { case: "time", value: timestampFromDate(value) };
  }
}
