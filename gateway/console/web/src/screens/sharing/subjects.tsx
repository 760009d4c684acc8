// The sharing dialog for each kind of subject, with what it must load first.

import { AccessRuleService, type Folder } from "@v1/access_rule_pb";
import type { Document } from "@v1/document_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { idOf } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { baseName, topLevel } from "../documents/folders/paths";
import type { Inherited } from "./Readers";
import { ShareDialog } from "./ShareDialog";

const { getAccessRule, listFolders } = AccessRuleService.method;

export function ShareFolder({ kb, folder }: { kb: string; folder: Folder }): ReactNode {
  const title = folder.path === topLevel ? "Share the knowledge base" : `Share the folder ${folder.path}`;
  return (
    <ShareDialog kb={kb} title={title} folder={folder} stored={folder.access} inherited={folder.inherited} isAdmin />
  );
}

export function ShareDocument({
  kb,
  document,
  isAdmin,
}: {
  kb: string;
  document: Document;
  isAdmin: boolean;
}): ReactNode {
  const { access, restrictedBy } = document;
  const needsRule = isAdmin && Boolean(access);
  const fresh = { staleTime: 0, refetchOnMount: "always" } as const;
  const own = useCallQuery(getAccessRule, { knowledgeBase: kb, id: access?.id }, { enabled: needsRule, ...fresh });
  const place = useCallQuery(listFolders, { knowledgeBase: kb, folder: document.folder, rulesOnly: true }, fresh);
  if (own.error) {
    return <ErrorAlert error={own.error} />;
  }
  if (!place.isFetchedAfterMount || (needsRule && !own.isFetchedAfterMount)) {
    return null;
  }

  // The server gives the lists of folders only to those who may see all documents.
  const folder = place.data?.folder;
  const known = folder
    ? [...folder.inherited, ...(folder.access ? [{ folder: folder.path, access: folder.access }] : [])]
    : [];
  const inherited: Inherited[] = known.length > 0 ? known : restrictedBy.map((path) => ({ folder: path }));

  // A website's pages are in folders of their own, so its rule is not among those.
  const { rule, connectorRule, ownRule } = own.data ?? {};
  const connector = `connector://${idOf(document.connector)}`;
  if (connectorRule && !inherited.some(({ folder }) => /^connector:\/\/[^/]+$/.test(folder))) {
    inherited.push({ folder: connector, access: connectorRule });
  }

  return (
    <ShareDialog
      kb={kb}
      title={`Share ${baseName(document.displayName) || idOf(document.name)}`}
      document={document}
      stored={connectorRule ? ownRule : (rule ?? access)}
      inherited={inherited}
      isAdmin={isAdmin}
    />
  );
}
