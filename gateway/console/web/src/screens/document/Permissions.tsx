import { Button, Paper, Text } from "@mantine/core";
import { AccessRuleService } from "@v1/access_rule_pb";
import type { Document } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { kbOf } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { describeAllow } from "../../ui/RuleFields";
import { FolderLink } from "../documents/folders/FolderLink";
import { describeFolder } from "../documents/folders/paths";
import { describeFolderReaders } from "../documents/folders/readers";
import { isRestricted } from "../documents/placement/namesakes";
import { DefinitionList } from "./Details";

const { getAccessRule, listFolders } = AccessRuleService.method;

/** Shows who may see a document. Only admins can read the lists of its rule. */
export function Permissions({ document }: { document: Document }): ReactNode {
  const knowledgeBase = document.name.split("/documents/")[0];
  const kb = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: knowledgeBase }).data?.knowledgeBase;
  const [admin, editor] = [useHasRole("admin", kb), useHasRole("editor", kb)];
  const id = document.access?.id ?? "";
  const rule = useCallQuery(getAccessRule, { knowledgeBase, id }, { enabled: admin && id !== "" }).data?.rule;
  const { open } = useDialog();
  const change = editor && (
    <Button variant="default" size="xs" onClick={() => open("access")}>
      Change access
    </Button>
  );

  const { restrictedBy } = document;
  const inFolder = { knowledgeBase, folder: document.folder, rulesOnly: true };
  const folder = useCallQuery(listFolders, inFolder, { enabled: restrictedBy.length > 0 }).data?.folder;
  const facts = {
    "Restricted by":
      restrictedBy.length > 0 &&
      restrictedBy.map((path) => (
        <div key={path}>
          <FolderLink kb={kbOf(document.name)} path={path}>
            {describeFolder(path)}
          </FolderLink>
        </div>
      )),
    "Folder's readers": restrictedBy.length > 0 && folder?.restricted && describeFolderReaders(folder),
    Rule: id,
    Allow: rule && describeAllow(rule),
    Deny: rule?.deny.join(", "),
  };
  return (
    <Paper p="md">
      <Section title="Access" actions={change}>
        {isRestricted(document) ? (
          <DefinitionList of={facts} />
        ) : (
          <Text size="sm">Visible to everyone who can view the knowledge base.</Text>
        )}
      </Section>
    </Paper>
  );
}
