// Ids and texts are derived as in "granary doc import" (internal/records), so that either can update the other's documents.
import { idWithHash } from "@granary/names";
import type { DocumentRecord } from "@granary/records";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { Row, Table } from "./read";

type Value = NonNullable<DocumentRecord["metadata"]>[string];

/** The fields that are more than metadata; "" stands for none. Without text fields, all fields are the text. */
export interface Roles {
  id: string;
  title: string;
  date: string;
  text: string[];
}

export type Kind = keyof typeof readers;

const readers = {
  number: (text: string) => (/^-?(0|[1-9]\d{0,14})(\.\d+)?$/.test(text) ? Number(text) : undefined),
  boolean: (text: string) => (/^(true|false)$/i.test(text) ? /^t/i.test(text) : undefined),
  time(text: string) {
    const [, day, clock = "00:00", zone = "Z"] =
      /^(\d{4}-\d\d-\d\d)(?:[T ]([\d:.]+)(Z|[-+][\d:]+)?)?$/.exec(text) ?? [];
    const time = new Date(`${day}T${clock}${zone}`);
    return day && !Number.isNaN(time.getTime()) ? time : undefined;
  },
  text: (text: string) => text,
};

export const keyOf = (name: string): string => name.replace(/^(payload\.)?(metadata\.)?/, "");
const fold = (name: string) => keyOf(name).toLowerCase().replace(/[ _-]/g, "");
const hash = (text: string) => bytesToHex(sha256(utf8ToBytes(text)));
const sample = (table: Table, name: string) =>
  table.rows
    .slice(0, 1000)
    .map((row) => row.fields.get(name))
    .filter((value) => value !== undefined);

function textOf(value: unknown = ""): string {
  if (Array.isArray(value)) {
    return value.map(textOf).join("\n");
  }
  return typeof value === "object"
    ? JSON.stringify(value, (_, inner) => (typeof inner === "bigint" ? String(inner) : inner))
    : String(value);
}

/** Finds how the strings of each field are read. */
export function inferKinds(table: Table): Map<string, Kind> {
  const kinds: Kind[] = table.typed ? ["time"] : ["number", "boolean", "time"];
  const isAmbiguous = (text: string) => table.semicolons && /^-?[1-9]\d{0,2}\.\d{3}$/.test(text);
  const fits = (name: string, kind: Kind) =>
    sample(table, name)
      .map(textOf)
      .every((text) => readers[kind](text) !== undefined && !isAmbiguous(text));
  return new Map(table.names.map((name) => [name, kinds.find((kind) => fits(name, kind)) ?? "text"]));
}

export function inferRoles(table: Table, kinds: Map<string, Kind>): Roles {
  const { names } = table;
  const named = (usual: string) => usual.split(" ").flatMap((want) => names.filter((name) => fold(name) === want));
  const rows = table.rows.slice(0, 1000).filter((row) => !row.error).length;
  const ids = [
    ...named("id uuid guid key sku"),
    ...names.filter((name) => /[a-z]I[dD]$/.test(name) || /[ _-](id|key|no|number)$/i.test(name)),
  ];
  const id = ids.find((name) => fold(name) === "id" || new Set(sample(table, name)).size >= 0.9 * rows) ?? "";
  const [title = ""] = named("title subject name question headline productname summary");
  const dates = named("date updatedat updated modified publishedat published createdat created timestamp");
  const texts = named(
    "text body content contents pagecontent document description question answer message summary abstract comment",
  );
  const prose = names.filter((name) => {
    const values = sample(table, name).filter((value) => typeof value === "string");
    const isLong = values.length > 0 && values.join(" ").split(/\s+/).length >= 5 * values.length;
    return name !== title && kinds.get(name) === "text" && (isLong || texts.includes(name));
  });
  const date = dates.find((name) => kinds.get(name) === "time") ?? "";
  return { id, title, date, text: title && prose.length > 0 ? [title, ...prose] : prose };
}

/** Returns id if it is a valid document id, and otherwise derives one from it. */
export function documentId(id: string): string {
  return /^[a-z\d]([\w.-]{0,126}[a-z\d])?$/i.test(id) ? id : idWithHash(id, hash(id)) + hash(id).slice(8, 16);
}

export const isMetadata = (roles: Roles, name: string): boolean =>
  ![roles.id, roles.title, ...roles.text].includes(name);

function metadataValue(value: unknown, kind: Kind = "text"): Value {
  if (typeof value === "string") {
    return readers[kind](value) ?? value;
  }
  return Array.isArray(value) && value.some((item) => typeof item === "object") ? textOf(value) : (value as Value);
}

/** Converts a row. The id is empty if the row lacks it. */
export function recordOf({ fields }: Row, roles: Roles, kinds: Map<string, Kind>): DocumentRecord {
  const get = (name: string) => textOf(fields.get(name)).trim();
  const labelled = () =>
    [...fields.keys()]
      .sort()
      .map((name) => `${name}: ${textOf(fields.get(name))}`)
      .join("\n");
  const key = roles.id ? get(roles.id) : hash(labelled()).slice(0, 20);
  const id = key && documentId(key);
  const metadata = [...fields]
    .filter(([name]) => isMetadata(roles, name) || (name === roles.id && id !== key))
    .map(([name, value]) => [fields.has(keyOf(name)) ? name : keyOf(name), metadataValue(value, kinds.get(name))]);
  const text = roles.text.length > 0 ? roles.text.map(get).filter(Boolean).join("\n\n") : labelled();
  const untitled = roles.id ? key : text.replace(/\s+/g, " ").slice(0, 80);
  return {
    id,
    name: (get(roles.title).replace(/\s+/g, " ") || untitled).slice(0, 1024),
    text,
    date: readers.time(get(roles.date)),
    metadata: Object.fromEntries(metadata),
  };
}
