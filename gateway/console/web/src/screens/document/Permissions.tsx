import { Button, Group, Paper, Text, TextInput } from "@mantine/core";
import { type AccessRule, AccessRuleService } from "@v1/access_rule_pb";
import { type Document, DocumentService } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { type ReactNode, useState } from "react";
import { useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { kbOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { ErrorAlert } from "../../ui/QueryResult";
import { RuleEditFields, ruleEditIn } from "../../ui/RuleEditFields";
import { describeAllow, isNamedRule, RuleFields, ruleIn } from "../../ui/RuleFields";
import { FolderLink } from "../documents/folders/FolderLink";
import { describeFolder } from "../documents/folders/paths";
import { describeFolderReaders } from "../documents/folders/readers";
import { isRestricted } from "../documents/placement/namesakes";
import { DefinitionList } from "./Details";

const { getAccessRule, explainAccess, listFolders } = AccessRuleService.method;

/** Shows and changes who may see a document. Only admins can read the lists of its rule. */
export function Permissions({ document }: { document: Document }): ReactNode {
  const knowledgeBase = document.name.split("/documents/")[0];
  const kb = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: knowledgeBase }).data?.knowledgeBase;
  const [admin, editor] = [useHasRole("admin", kb), useHasRole("editor", kb)];
  const id = document.access?.id ?? "";
  const rule = useCallQuery(getAccessRule, { knowledgeBase, id }, { enabled: admin && id !== "" }).data?.rule;
  const { dialog, open } = useDialog();
  const change = editor && (
    <Group gap="xs">
      {!isNamedRule(id) && (
        <Button variant="default" size="xs" onClick={() => open("reader")}>
          Add or remove
        </Button>
      )}
      <Button variant="default" size="xs" disabled={admin && id !== "" && !rule} onClick={() => open("access")}>
        Change access
      </Button>
    </Group>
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
        {admin && isRestricted(document) && <Explanation key={id} name={document.name} />}
      </Section>
      {dialog === "access" && <ChangeAccess key={rule?.id} document={document} rule={rule} />}
      {dialog === "reader" && (
        <CallDialog
          title="Add or remove a user or group"
          says="The rest of the rule stays as it is."
          action="Save"
          method={DocumentService.method.updateDocument}
          outdates={DocumentService.method.getDocument}
          request={(form) => ({
            document: { name: document.name },
            accessEdit: ruleEditIn(form),
            updateMask: { paths: ["access_edit"] },
          })}
        >
          <RuleEditFields />
        </CallDialog>
      )}
    </Paper>
  );
}

function ChangeAccess({ document, rule }: { document: Document; rule?: AccessRule }): ReactNode {
  return (
    <CallDialog
      title="Change access"
      says="This replaces the document's rule. Leave all fields empty to remove the rule. The rules of its folders still apply."
      action="Save"
      method={DocumentService.method.updateDocument}
      outdates={DocumentService.method.getDocument}
      request={(form) => ({
        document: { name: document.name, access: ruleIn(form) },
        updateMask: { paths: ["access"] },
      })}
    >
      <RuleFields id={document.access?.id} rule={rule} />
    </CallDialog>
  );
}

function Explanation({ name }: { name: string }): ReactNode {
  const [user, setUser] = useState("");
  const answer = useCallQuery(explainAccess, { document: name, asUser: { user } }, { enabled: user !== "" });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        setUser(fieldValue(new FormData(event.currentTarget), "user"));
      }}
    >
      <Group gap="xs" align="end">
        <TextInput name="user" label="Check a user" placeholder="User ID" size="xs" required />
        <Button type="submit" variant="default" size="xs">
          Check
        </Button>
      </Group>
      <Text size="sm" mt="xs" aria-live="polite">
        {answer.data?.explanation}
      </Text>
      <ErrorAlert error={answer.error} />
    </form>
  );
}
