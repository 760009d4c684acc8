import { hidden, noText } from "@granary/names";

/** A file that was chosen or dropped. */
export interface Picked {
  file: File;
  /** Its name; of one in a folder that was picked, the way to it with that folder first. */
  path: string;
}

/** What somebody picked at once, and how many files and folders in it were left out. */
export interface Picking {
  files: Picked[];
  leftOut: number;
}

/** As for the other clients: of a folder, neither what is hidden nor what holds no text. */
function wanted(path: string): boolean {
  const below = path.split("/").slice(1);
  return !below.length || !(below.some(hidden) || noText.has(path.slice(path.lastIndexOf(".")).toLowerCase()));
}

/** Of an input for files or for a folder. */
export function chosen(all: File[]): Picking {
  const files = all.map((file) => ({ file, path: file.webkitRelativePath || file.name })).filter((f) => wanted(f.path));
  return { files, leftOut: all.length - files.length };
}

export async function dropped(transfer: DataTransfer): Promise<Picking> {
  // The browser empties the list as soon as the event is over.
  const items = [...transfer.items].map((item) => ({ entry: item.webkitGetAsEntry(), file: item.getAsFile() }));
  const picking: Picking = { files: [], leftOut: 0 };
  for (const { entry, file } of items) {
    if (entry?.isDirectory) {
      await walk(entry as FileSystemDirectoryEntry, entry.name, picking);
    } else if (file) {
      picking.files.push({ file, path: file.name });
    }
  }
  return picking;
}

async function walk(folder: FileSystemDirectoryEntry, way: string, picking: Picking): Promise<void> {
  const reader = folder.createReader();
  const next = () => new Promise<FileSystemEntry[]>((read, failed) => reader.readEntries(read, failed));
  for (let entries = await next(); entries.length; entries = await next()) {
    for (const entry of entries) {
      const path = `${way}/${entry.name}`;
      if (entry.isDirectory && !hidden(entry.name)) {
        await walk(entry as FileSystemDirectoryEntry, path, picking);
      } else if (wanted(path)) {
        const file = await new Promise<File>((read, failed) => (entry as FileSystemFileEntry).file(read, failed));
        picking.files.push({ file, path });
      } else {
        picking.leftOut++;
      }
    }
  }
}
