// Folder paths for display and navigation. The server alone decides which folder a document is in.

/** The path of the top level, whose rule is that of the whole knowledge base. */
export const topLevel = "/";

/** The start of the origin of a file that is uploaded to the top level. */
export const uploadPrefix = "upload:///";

export function baseName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function joinPath(folder: string, name: string): string {
  return folder === topLevel || folder === "" ? name : `${folder}/${name}`;
}

/** Reports whether a path is that of a folder, or lies below it. */
export function isWithin(path: string, folder: string): boolean {
  return folder === topLevel || `${path}/`.startsWith(`${folder}/`);
}

export function relativePath(path: string, folder: string): string {
  return path.startsWith(`${folder}/`) ? path.slice(folder.length + 1) : path;
}

/** Returns the folders that lead to a path, and the path itself. The first keeps its scheme or leading slash. */
export function trailOf(path: string): { name: string; path: string }[] {
  return [...path.matchAll(/(?:^[^/]+:\/\/+|^\/)?[^/]+/g)].map(({ 0: name, index }) => ({
    name,
    path: path.slice(0, index + name.length),
  }));
}

export function describeFolder(path: string): string {
  return path === topLevel ? "the knowledge base" : `the folder ${path}`;
}

/** Returns a name that was typed for a file or a folder, or throws if it would lead to another folder. */
export function checkedName(name: string): string {
  if (/^\.{0,2}$|[/\\]/.test(name)) {
    throw new Error('Enter a name that has no slash, and is not "." or "..".');
  }
  return name.normalize();
}
