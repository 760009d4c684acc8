import { Button, Group, Paper, Text } from "@mantine/core";
import type { Folder } from "@v1/access_rule_pb";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import { Fragment, type ReactNode } from "react";
import { useHasRole } from "../../../api/caller";
import { Pager } from "../../../ui/DataTable";
import { count } from "../../../ui/format";
import { useDialog } from "../../../ui/forms";
import { Restricted } from "../../../ui/Restricted";
import { ShareFolder } from "../../sharing/subjects";
import { NewFolderDialog } from "./dialogs";
import { FolderLink } from "./FolderLink";
import { acceptsFiles, type Listing } from "./listing";
import { relativePath, topLevel, trailOf } from "./paths";
import { describeFolderReaders } from "./readers";
import "./folders.css";

interface Props {
  kb: string;
  base: KnowledgeBase;
  path: string;
  /** Undefined while it loads. */
  listing?: Listing;
}

/** Shows the open folder and its subfolders, and who can read each. */
export function Folders({ kb, base, path, listing }: Props): ReactNode {
  const folder = listing?.folder;
  return (
    <>
      <Paper component="section" aria-label="Folders" className="folders">
        <Group justify="space-between" gap="xs" px={14} py="xs">
          <div className="written">
            <Group gap={0}>
              <Trail kb={kb} path={path} />
              {folder?.restricted && <Restricted what="folder" />}
            </Group>
            <Text size="sm" c="dimmed" lineClamp={4} mih="1lh" aria-live="polite">
              {folder && `Readers: ${describeFolderReaders(folder)}${describeExceptions(folder)}`}
            </Text>
          </div>
          {folder && <FolderActions kb={kb} base={base} folder={folder} />}
        </Group>
        {listing && listing.folders.length > 0 && (
          <ul aria-label="Subfolders">
            {listing.folders.map((child) => (
              <Subfolder key={child.path} kb={kb} parent={path} folder={child} />
            ))}
          </ul>
        )}
      </Paper>
      <Pager next={listing?.nextPageToken} />
    </>
  );
}

function describeExceptions({ documentCount, directDocumentCount, ownRuleCount }: Folder): string {
  const mayHaveStricterRules = ownRuleCount > 0 || documentCount > directDocumentCount;
  return mayHaveStricterRules ? ", unless a subfolder or a document has a stricter rule" : "";
}

function Trail({ kb, path }: { kb: string; path: string }): ReactNode {
  const steps = [{ name: "All documents", path: topLevel }, ...trailOf(path)];
  return (
    <Text component="nav" aria-label="Open folder" fw={600}>
      {steps.slice(0, -1).map((step) => (
        <Fragment key={step.path}>
          <FolderLink kb={kb} path={step.path}>
            {step.name}
          </FolderLink>
          <span aria-hidden="true"> › </span>
        </Fragment>
      ))}
      <span aria-current="location">{steps.at(-1)?.name}</span>
    </Text>
  );
}

function FolderActions({ kb, base, folder }: { kb: string; base: KnowledgeBase; folder: Folder }): ReactNode {
  const { dialog, open } = useDialog();
  const isAdmin = useHasRole("admin", base);
  const mayAdd = useHasRole("editor", base) && acceptsFiles(folder);
  const restrict = folder.path === topLevel ? "Restrict knowledge base" : "Restrict folder";
  return (
    <Group gap="xs">
      {mayAdd && (
        <Button variant="default" size="xs" onClick={() => open("new-folder")}>
          New folder
        </Button>
      )}
      {isAdmin && (
        <Button variant="default" size="xs" onClick={() => open("folder-access")}>
          {folder.access ? "Change readers" : restrict}
        </Button>
      )}
      {mayAdd && dialog === "new-folder" && <NewFolderDialog kb={kb} folder={folder} />}
      {isAdmin && dialog === "folder-access" && <ShareFolder key={folder.path} kb={kb} folder={folder} />}
    </Group>
  );
}

/** DropZone sends the files that are dropped on an element with data-folder to that folder. */
function Subfolder({ kb, parent, folder }: { kb: string; parent: string; folder: Folder }): ReactNode {
  const { path, restricted, documentCount, ownRuleCount } = folder;
  return (
    <li data-folder={path}>
      <Text component="div" size="sm" fw={500} className="written">
        <svg className="file-icon" viewBox="0 0 24 24" aria-hidden="true" stroke="currentColor">
          <path d="M3 5h6l2 3h10v11H3z" />
        </svg>
        <FolderLink kb={kb} path={path}>
          {relativePath(path, parent)}
        </FolderLink>
        {restricted && <Restricted what="folder" />}
      </Text>
      <Text size="sm" c={restricted ? undefined : "dimmed"} lineClamp={2} className="written">
        Readers: {describeFolderReaders(folder)}
      </Text>
      <Text size="sm" c="dimmed">
        {count(documentCount, "document")}
        {ownRuleCount > 0 && `, ${count(ownRuleCount, "with its own rule", "with their own rules")}`}
      </Text>
    </li>
  );
}
