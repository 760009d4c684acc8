import { createHash } from "node:crypto";
import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { basename, dirname, extname, isAbsolute, join, normalize, parse, relative, resolve, sep } from "node:path";
import { escapePath, hidden, idWithHash, noText } from "./names.js";
import type { Item } from "./sources.js";

/** Expands a path into documents, named as `granary doc add` names them. */
export async function filesOf(path: string): Promise<Item[]> {
  if ((await stat(path)).isDirectory()) {
    const root = await realpath(path);
    const found: Item[] = [];
    for await (const file of walk(root)) {
      found.push(item(file, file, slashes(relative(root, file))));
    }
    return found;
  }
  return [item(path, join(await realpath(dirname(resolve(path))), basename(path)), displayPath(path))];
}

function item(path: string, real: string, name: string): Item {
  return {
    source: path,
    name,
    id: stableId(name),
    origin: `file:///${escapePath(slashes(real).replace(/^\/+/, ""))}`,
    content: async () => new Blob([await readFile(path)]),
  };
}

/** Walks a folder, skipping hidden files, symbolic links and non-text file extensions. */
async function* walk(folder: string): AsyncGenerator<string> {
  const entries = await readdir(folder, { withFileTypes: true });
  entries.sort((a, b) => (a.name < b.name ? -1 : 1));
  for (const entry of entries) {
    const path = join(folder, entry.name);
    if (hidden(entry.name)) {
      continue;
    }
    if (entry.isDirectory()) {
      yield* walk(path);
    } else if (entry.isFile() && !noText.has(extname(entry.name).toLowerCase())) {
      yield path;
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
