import { hidden, noText } from "@granary/names";

/** A file that was chosen or dropped. */
export interface PickedFile {
  file: File;
  /** The file's name, or for a file in a picked folder, its path starting with that folder. */
  path: string;
}

/** The files of one pick or drop, and the number of files and folders that were skipped. */
export interface PickResult {
  files: PickedFile[];
  leftOut: number;
}

/** Within a folder, hidden files and types without text are skipped, as in the other clients. */
function shouldUpload(path: string): boolean {
  const below = path.split("/").slice(1);
  return !below.length || !(below.some(hidden) || noText.has(path.slice(path.lastIndexOf(".")).toLowerCase()));
}

/** Converts the value of a file or folder input. */
export function filesFromInput(all: File[]): PickResult {
  const files = all
    .map((file) => ({ file, path: file.webkitRelativePath || file.name }))
    .filter((f) => shouldUpload(f.path));
  return { files, leftOut: all.length - files.length };
}

export async function filesFromDrop(transfer: DataTransfer): Promise<PickResult> {
  // The browser clears the list when the event handler returns, so copy it before the first await.
  const items = [...transfer.items].map((item) => ({ entry: item.webkitGetAsEntry(), file: item.getAsFile() }));
  const picking: PickResult = { files: [], leftOut: 0 };
  for (const { entry, file } of items) {
    if (entry?.isDirectory) {
      await walk(entry as FileSystemDirectoryEntry, entry.name, picking);
    } else if (file) {
      picking.files.push({ file, path: file.name });
    }
  }
  return picking;
}

async function walk(folder: FileSystemDirectoryEntry, way: string, picking: PickResult): Promise<void> {
  const reader = folder.createReader();
  const next = () => new Promise<FileSystemEntry[]>((read, failed) => reader.readEntries(read, failed));
  for (let entries = await next(); entries.length; entries = await next()) {
    for (const entry of entries) {
      const path = `${way}/${entry.name}`;
      if (entry.isDirectory && !hidden(entry.name)) {
        await walk(entry as FileSystemDirectoryEntry, path, picking);
      } else if (shouldUpload(path)) {
        const file = await new Promise<File>((read, failed) => (entry as FileSystemFileEntry).file(read, failed));
        picking.files.push({ file, path });
      } else {
        picking.leftOut++;
      }
    }
  }
}
