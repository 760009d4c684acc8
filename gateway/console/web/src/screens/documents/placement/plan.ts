import { announce } from "@granary/announce";
import { escapePath } from "@granary/names";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Folder } from "@v1/access_rule_pb";
import { type Document, DocumentService } from "@v1/document_pb";
import { api } from "../../../api/calls";
import type { PickedFile } from "../filePicker";
import { getFolder, originPrefixOf } from "../folders/listing";
import { joinPath, topLevel } from "../folders/paths";
import { findByName } from "./lookup";
import { type Conflict, findConflicts, isLoose, nameKey, numbered, type PlacedFile, pathOf } from "./namesakes";

/** Where the files of one pick go. */
export interface Plan {
  ready: PlacedFile[];
  conflicts: Conflict[];
}

/** Hashing a larger file would freeze the page for longer than the question takes. */
const maxHashedBytes = 8 << 20;

/** Places files in a folder, and finds those whose names exist. */
export async function planUpload(kb: string, path: string, picked: PickedFile[]): Promise<Plan> {
  const paths = picked.map((file) => file.path);
  const [files, documents] = await Promise.all([place(kb, path, picked), findByName(kb, paths)]);
  const { ready, conflicts } = findConflicts(files, documents);

  const plan: Plan = { ready, conflicts: [] };
  for (const conflict of conflicts) {
    const { occupant } = conflict;
    if (occupant && (await hasContent(occupant, conflict.file.file))) {
      plan.ready.push({ ...conflict.file, replaces: occupant, isUnchanged: true });
    } else {
      plan.conflicts.push(conflict);
    }
  }
  return plan;
}

async function place(kb: string, path: string, picked: PickedFile[]): Promise<PlacedFile[]> {
  const parent = await getFolder(kb, path);
  const prefix = originPrefixOf(parent);
  const at = (below: string) => ({
    origin: prefix + escapePath(below),
    destination: joinPath(path, below).normalize(),
  });

  const boundary = isRestrictedBelowTop(parent) ? path : topLevel;
  const dropped = new Map<string, Folder>();
  const files: PlacedFile[] = [];
  for (const file of picked) {
    const [first = ""] = file.path.split("/");

    // Dropping the folder hr into hr updates it, and does not create hr/hr.
    if (isLoose(file) || nameKey(first) === nameKey(path)) {
      const below = file.path.slice(file.path.indexOf("/") + 1);
      files.push({ ...file, ...at(below), folder: path, boundary });
      continue;
    }

    const folder = dropped.get(first) ?? (await getFolder(kb, joinPath(path, first)));
    dropped.set(first, folder);

    const addsRule = folder.access || (folder.restricted && !parent.restricted);
    files.push({ ...file, ...at(file.path), folder: folder.path, boundary: addsRule ? folder.path : boundary });
  }
  return files;
}

/** The rule of the whole knowledge base sets no folder apart. Only admins are told where a rule comes from. */
function isRestrictedBelowTop({ restricted, access, inherited }: Folder): boolean {
  const hasOnlyTopRule = !access && inherited.length === 1 && inherited[0]?.folder === topLevel;
  return restricted && !hasOnlyTopRule;
}

async function hasContent(document: Document, file: File): Promise<boolean> {
  if (file.size !== Number(document.sizeBytes) || file.size > maxHashedBytes) {
    return false;
  }
  return (await hashOf(file)) === document.sha256;
}

async function hashOf(file: File): Promise<string> {
  return bytesToHex(sha256(new Uint8Array(await file.arrayBuffer())));
}

/** Lets the server restrict the folders of new files first, if they are a known tree under another path. */
export function announcePlaced(kb: string, placed: PlacedFile[]): Promise<void> {
  const arrivals = placed
    .filter((file) => !file.replaces && !isLoose(file))
    .map(({ origin, file }) => ({ origin, sha256: file.size <= maxHashedBytes ? () => hashOf(file) : undefined }));
  return announce(arrivals, (files) => api(DocumentService).announceFiles({ parent: kb, files }));
}

/** Returns all files of a plan, with a number in the name of each whose place is taken. */
export async function keepBoth(kb: string, { ready, conflicts }: Plan): Promise<PlacedFile[]> {
  const files = [...ready, ...conflicts.filter(({ occupant }) => !occupant).map(({ file }) => file)];
  const taken = new Set(files.map(({ origin }) => origin));

  let waiting = conflicts.filter(({ occupant }) => occupant).map(({ file }) => file);
  for (let n = 2; waiting.length > 0; n++) {
    const names = waiting.map(({ path }) => numbered(path, n));
    for (const document of await findByName(kb, names)) {
      taken.add(document.origin).add(pathOf(document));
    }

    const unplaced: PlacedFile[] = [];
    for (const file of waiting) {
      const path = numbered(file.path, n);
      const origin = file.origin.slice(0, file.origin.lastIndexOf("/") + 1) + escapePath(path);
      const destination = joinPath(file.folder, path).normalize();
      if (taken.has(origin) || taken.has(destination)) {
        unplaced.push(file);
      } else {
        taken.add(origin);
        files.push({ ...file, path, origin, destination });
      }
    }
    waiting = unplaced;
  }
  return files;
}

/** Returns all files of a plan. `chosen` has the document to replace for each conflict. */
export function replaceAll({ ready, conflicts }: Plan, chosen: (Document | undefined)[]): PlacedFile[] {
  if (new Set(chosen).size < chosen.length) {
    throw new Error("Several files would replace the same document. Keep both, or add them one by one.");
  }
  return [...ready, ...conflicts.map(({ file }, at) => ({ ...file, replaces: chosen[at] }))];
}
