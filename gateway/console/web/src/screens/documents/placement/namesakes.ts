// Matches picked files with existing documents. It makes no calls.

import type { Document } from "@v1/document_pb";
import type { PickedFile } from "../filePicker";
import { baseName, isWithin, joinPath } from "../folders/paths";

/** A picked file, with the place that it gets as a new document. */
export interface PlacedFile extends PickedFile {
  origin: string;
  /** Its full path in the knowledge base. */
  destination: string;
  /** The folder that it was dropped into, or the dropped folder that it came with. */
  folder: string;
  /** The restricted folder that it is meant for, or else the top level. */
  boundary: string;
  /** The document of which it becomes the next version instead. */
  replaces?: Document;
  /** That document is known to have the same content. */
  isUnchanged?: boolean;
}

/** A file, and the documents that it may be meant to replace. */
export interface Conflict {
  file: PlacedFile;
  namesakes: Document[];
  /** The namesake that is in the very place of the file. */
  occupant?: Document;
}

export function isRestricted({ access, restrictedBy }: Document): boolean {
  return Boolean(access) || restrictedBy.length > 0;
}

/** Reports whether a document has a rule that a file may not get as a new document. */
export function lacksRuleOf(file: PlacedFile, { access, restrictedBy }: Document): boolean {
  return Boolean(access) || restrictedBy.some((folder) => !isWithin(file.destination, folder));
}

/** Reports whether a document is a file of its own, and not a record or the copy of another source. */
export function isUploadedFile({ connector, site, archive, file, sourceUrl, mediaType }: Document): boolean {
  return !(connector || site || archive || file || sourceUrl || mediaType.startsWith("application/vnd.granary."));
}

/** Reports whether a file was picked by itself, and not as part of a folder. */
export function isLoose({ path }: PickedFile): boolean {
  return !path.includes("/");
}

export function pathOf({ folder, displayName }: Document): string {
  return joinPath(folder, baseName(displayName));
}

/** Windows and macOS ignore case in file names, and so do their users. */
export function nameKey(path: string): string {
  return baseName(path).normalize().toLowerCase();
}

/** Returns "Contract (2).txt" for "Contract.txt" and 2. */
export function numbered(name: string, n: number): string {
  return name.replace(/(?<=.)(\.tar)?\.[^.]+$|$/, (extension) => ` (${n})${extension}`);
}

/** Splits files into those that can be sent as they are, and those about which the user must decide. */
export function findConflicts(
  files: PlacedFile[],
  documents: Document[],
): { ready: PlacedFile[]; conflicts: Conflict[] } {
  const byOrigin = new Map(documents.map((document) => [document.origin, document]));

  // A document that the CLI has added is in the same place under another origin.
  const origins = new Set(files.map(({ origin }) => origin));
  const replaceable = documents.filter((document) => isUploadedFile(document) && !origins.has(document.origin));
  const byPath = new Map(replaceable.map((document) => [pathOf(document), document]));
  const occupantOf = (file: PlacedFile) => byOrigin.get(file.origin) ?? byPath.get(file.destination);

  // A document that has its own file in this batch is not the earlier version of another one.
  const occupants = new Set(files.map(occupantOf));
  const byName = new Map<string, Document[]>();
  for (const document of replaceable.filter((each) => !occupants.has(each))) {
    const namesakes = byName.get(nameKey(document.displayName)) ?? [];
    namesakes.push(document);
    byName.set(nameKey(document.displayName), namesakes);
  }

  const ready: PlacedFile[] = [];
  const conflicts: Conflict[] = [];
  for (const file of files) {
    const occupant = occupantOf(file);
    if (occupant && !isLoose(file)) {
      ready.push({ ...file, replaces: occupant }); // its folder was dropped again
      continue;
    }

    // The update of a restricted document must not go to an open one, just because that is in its place.
    const others = likelyOriginals(file, byName.get(nameKey(file.path)) ?? []);
    const namesakes = occupant ? [occupant, ...others.filter((other) => isStricter(other, occupant))] : others;
    if (namesakes.length === 0) {
      ready.push(file);
    } else {
      conflicts.push({ file, namesakes, occupant });
    }
  }
  return { ready, conflicts };
}

/** Reports whether a document has a rule that another one lacks. */
function isStricter({ access, restrictedBy }: Document, other: Document): boolean {
  return (access && access.id !== other.access?.id) || restrictedBy.some((path) => !other.restrictedBy.includes(path));
}

/** Returns the namesakes in other places that are worth a question. */
function likelyOriginals(file: PlacedFile, namesakes: Document[]): Document[] {
  // The whole path matches if the folder was first added by the CLI, or as part of its parent.
  const withSamePath = namesakes.filter(
    (document) => lacksRuleOf(file, document) && pathOf(document).endsWith(`/${file.destination}`),
  );
  if (!isLoose(file) && withSamePath.length > 0) {
    return withSamePath;
  }

  return namesakes.filter((document) => {
    // Replacing a document elsewhere would take the file out of the restricted folder that it is meant for.
    if (!isWithin(document.folder, file.boundary)) {
      return false;
    }

    // Many folders have a README.md, so their files matter only if they may be copies of restricted ones.
    return lacksRuleOf(file, document) || (isLoose(file) && isWithin(document.folder, file.folder));
  });
}
