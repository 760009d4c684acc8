import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { lstat, readdir, readFile, realpath, stat } from "node:fs/promises";
import { basename, dirname, extname, isAbsolute, join, normalize, parse, relative, resolve, sep } from "node:path";
import { escapePath, hidden, idWithHash, noText } from "./names.js";
import type { Item } from "./sources.js";

/** Expands a path into documents, named as `granary doc add` names them. */
export async function filesOf(path: string): Promise<Item[]> {
  const entry = await stat(path);
  if (entry.isDirectory()) {
    const root = bytesOf(await realpath(path));
    const found: Item[] = [];
    for await (const [file, size] of walk(root)) {
      found.push({ ...item(file, file, slashes(relative(root, file))), size });
    }
    return found;
  }
  const real = join(await realpath(dirname(resolve(path))), basename(path));
  return [{ ...item(bytesOf(path), bytesOf(real), bytesOf(displayPath(path))), size: entry.size }];
}

/** A path with one character for each byte, so that names that are not UTF-8 survive. */
type Bytes = string;

function bytesOf(path: string): Bytes {
  return Buffer.from(path).toString("latin1");
}

function bufferOf(path: Bytes): Buffer {
  return Buffer.from(path, "latin1");
}

/** Decodes a path. A segment that is not UTF-8 is read as Windows-1252. */
function decode(path: Bytes): string {
  const segments = path.split("/").map(bufferOf);
  return segments.map((bytes) => new TextDecoder(isUtf8(bytes) ? "utf-8" : "windows-1252").decode(bytes)).join("/");
}

/** Percent-encodes a path like `escapePath`, and also the bytes that are not UTF-8. */
function escapeBytes(path: Bytes): string {
  return escapePath(path).replace(
    /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g,
    (sequence) => {
      const bytes = bufferOf(sequence);
      return isUtf8(bytes) ? bytes.toString() : bytes.toString("hex").toUpperCase().replace(/../g, "%$&");
    },
  );
}

function item(path: Bytes, real: Bytes, name: Bytes): Item {
  return {
    source: decode(path),
    name: decode(name).normalize(),
    id: idWithHash(name, createHash("sha256").update(bufferOf(name)).digest("hex")),
    origin: `file:///${escapeBytes(slashes(real).replace(/^\/+/, ""))}`,
    content: async () => new Blob([await readFile(bufferOf(path))]),
    sha256: () => hashOf(path),
  };
}

async function hashOf(path: Bytes): Promise<string> {
  const hash = createHash("sha256");
  for await (const block of createReadStream(bufferOf(path))) {
    hash.update(block);
  }
  return hash.digest("hex");
}

/** Walks a folder, skipping hidden and system files, symbolic links and non-text file extensions. */
async function* walk(folder: Bytes): AsyncGenerator<[path: Bytes, size: number]> {
  for (const name of (await readdir(bufferOf(folder), "latin1")).filter((each) => !hidden(each)).sort()) {
    const path = join(folder, name);
    const entry = await lstat(bufferOf(path));
    if (entry.isDirectory()) {
      yield* walk(path);
    } else if (entry.isFile() && !noText.has(extname(name).toLowerCase())) {
      yield [path, entry.size];
    }
  }
}

/** Returns the path relative to the working directory, without a leading root or "../". */
function displayPath(path: string): string {
  let name = normalize(path);
  if (isAbsolute(name)) {
    const below = relative(process.cwd(), name);
    name = below.startsWith("..") || isAbsolute(below) ? name.slice(parse(name).root.length) : below;
  }
  return slashes(name).replace(/^(\.\.\/)+/, "");
}

function slashes(path: string): string {
  return path.split(sep).join("/");
}

export async function idOf(name: string): Promise<string> {
  return stableId(name);
}

export function stableId(name: string): string {
  return idWithHash(name, createHash("sha256").update(name).digest("hex"));
}
