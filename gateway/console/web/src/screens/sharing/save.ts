import { AccessRuleService, type Folder } from "@v1/access_rule_pb";
import { type Document, DocumentService } from "@v1/document_pb";
import { api, invalidate } from "../../api/calls";
import type { Change } from "./draft";

export async function saveDocumentRule({ name }: Document, change: Change): Promise<void> {
  const isEdit = change.case === "accessEdit";
  await api(DocumentService).updateDocument({
    document: { name, access: change.case === "access" ? change.value : undefined },
    accessEdit: isEdit ? change.value : undefined,
    updateMask: { paths: [isEdit ? "access_edit" : "access"] },
  });
}

/** Without `keepWhenMoved`, the folder keeps that setting. Without a change, it keeps its readers. */
export async function saveFolderRule(
  kb: string,
  { path }: Folder,
  change?: Change,
  keepWhenMoved?: boolean,
): Promise<void> {
  await api(AccessRuleService).setFolderAccess({ knowledgeBase: kb, folder: path, change, keepWhenMoved });
}

/** Reloads everything that shows who can read a document or a folder. */
export function refreshAccess(): Promise<void> {
  const { getDocument, listDocuments } = DocumentService.method;
  const { listFolders, getAccessRule } = AccessRuleService.method;
  return invalidate(getDocument, listDocuments, listFolders, getAccessRule);
}
