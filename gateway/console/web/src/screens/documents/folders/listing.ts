import { create } from "@bufbuild/protobuf";
import { errorOf } from "@granary/errors";
import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { AccessRuleService, type Folder, FolderSchema } from "@v1/access_rule_pb";
import { api } from "../../../api/calls";
import { topLevel, uploadPrefix } from "./paths";

export const { listFolders } = AccessRuleService.method;

/** A folder, and one page of its subfolders. */
export interface Listing {
  folder?: Folder;
  folders: Folder[];
  nextPageToken: string;
}

/** A cluster has no folders until its upgrade is finished, but it accepts uploads. */
async function list(
  kb: string,
  request: { folder: string; rulesOnly?: boolean; pageToken?: string },
): Promise<Listing> {
  try {
    return await api(AccessRuleService).listFolders({ knowledgeBase: kb, ...request });
  } catch (thrown) {
    if (errorOf(thrown).reason !== "UPGRADE_UNFINISHED") {
      throw thrown;
    }
    return { folders: [], nextPageToken: "" };
  }
}

/** Returns a folder without its counts. It need not exist yet. */
export async function getFolder(kb: string, path: string): Promise<Folder> {
  return (await list(kb, { folder: path, rulesOnly: true })).folder ?? create(FolderSchema, { path });
}

/** The folders of a connector have only what its source has. */
export function acceptsFiles({ path, originPrefix }: Folder): boolean {
  return path === topLevel || originPrefix !== "";
}

/** Returns the start of the origins of a folder's files. It throws if the folder does not accept files. */
export function originPrefixOf(folder: Folder): string {
  if (!acceptsFiles(folder)) {
    throw new Error(`Files cannot be added to ${folder.path}, because its documents come from another source.`);
  }
  return folder.originPrefix || uploadPrefix;
}

export function useListing(kb: string, folder: string, pageToken: string): UseQueryResult<Listing> {
  return useQuery({
    queryKey: [listFolders.name, kb, folder, pageToken],
    async queryFn() {
      const listing = await list(kb, { folder, pageToken });
      if (folder !== topLevel) {
        return listing;
      }
      return { ...listing, folders: await Promise.all(listing.folders.map((child) => skipEmptyParents(kb, child))) };
    },
  });
}

/** Follows a path on a disk to the first folder that has something to show, such as from /home to /home/ann/hr. */
async function skipEmptyParents(kb: string, start: Folder): Promise<Folder> {
  const isEmpty = (folder: Folder) => !folder.directDocumentCount && !folder.access;
  if (!start.path.startsWith("/") || !isEmpty(start)) {
    return start;
  }

  const request = { knowledgeBase: kb, folder: start.path, recursive: true };
  const { folders } = await api(AccessRuleService).listFolders(request);

  let folder = start;
  while (isEmpty(folder)) {
    // The counts reveal a sibling that is on a later page.
    const [child, sibling] = folders.filter(({ parent }) => parent === folder.path);
    if (!child || sibling || child.documentCount !== folder.documentCount) {
      break;
    }
    folder = child;
  }
  return folder;
}
