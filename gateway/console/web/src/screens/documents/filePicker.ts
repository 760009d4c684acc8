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
  /** The extensions for which files were skipped. */
  skippedTypes?: Set<string>;
  /** Those of the skipped files that are pictures or recordings. The user may add them afterwards. */
  media: PickedFile[];
  /** The path of the folder that the files are meant for. Default: the top level. */
  folder?: string;
}

function extensionOf(path: string): string {
  return path.slice(path.lastIndexOf(".")).toLowerCase();
}

/** Within a folder, hidden files and types without text are skipped, as in the other clients. */
function shouldUpload(path: string): boolean {
  const below = path.split("/").slice(1);
  return !below.length || !(below.some(hidden) || noText.has(extensionOf(path)));
}

/** The pictures and recordings that the server can read. */
const mediaExtensions = new Set(
  `.png .jpg .jpeg .gif .bmp .tif .tiff .webp
  .mp3 .wav .flac .ogg .oga .opus .m4a .m4b .aac .wma .aif .aiff .amr .caf .mka .mpga
  .mp4 .m4v .mov .avi .mkv .webm .wmv .ogv .mpg .mpeg .3gp .flv`.split(/\s+/),
);

/** Reports whether a path is that of a picture or a recording, and is not hidden. */
function isMedia(path: string): boolean {
  return mediaExtensions.has(extensionOf(path)) && !path.split("/").slice(1).some(hidden);
}

function skip(picking: PickResult, path: string): void {
  picking.leftOut++;
  if (!path.split("/").slice(1).some(hidden)) {
    picking.skippedTypes = (picking.skippedTypes ?? new Set<string>()).add(extensionOf(path));
  }
}

/** Sorts a file into a result. */
function addTo(picking: PickResult, picked: PickedFile): void {
  if (shouldUpload(picked.path)) {
    picking.files.push(picked);
    return;
  }
  skip(picking, picked.path);
  if (isMedia(picked.path)) {
    picking.media.push(picked);
  }
}

/** Converts the value of a file or folder input. */
export function filesFromInput(all: File[]): PickResult {
  const picking: PickResult = { files: [], leftOut: 0, media: [] };
  for (const file of all) {
    addTo(picking, { file, path: file.webkitRelativePath || file.name });
  }
  return picking;
}

export async function filesFromDrop(transfer: DataTransfer): Promise<PickResult> {
  // The browser clears the list when the event handler returns, so copy it before the first await.
  const items = [...transfer.items].map((item) => ({ entry: item.webkitGetAsEntry(), file: item.getAsFile() }));
  const picking: PickResult = { files: [], leftOut: 0, media: [] };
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
      } else if (entry.isFile && (shouldUpload(path) || isMedia(path))) {
        const file = await new Promise<File>((read, failed) => (entry as FileSystemFileEntry).file(read, failed));
        addTo(picking, { file, path });
      } else {
        skip(picking, path);
      }
    }
  }
}
