import { Text, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { AccessRuleService, type Folder } from "@v1/access_rule_pb";
import { DocumentService } from "@v1/document_pb";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { invalidate } from "../../../api/calls";
import { CallDialog } from "../../../ui/CallDialog";
import { Dialog } from "../../../ui/Dialog";
import { fieldValue, useDialog } from "../../../ui/forms";
import { RuleEditFields, ruleEditIn } from "../../../ui/RuleEditFields";
import { RuleFields, ruleIn } from "../../../ui/RuleFields";
import { folderUrl } from "./FolderLink";
import { listFolders } from "./listing";
import { checkedName, describeFolder, joinPath } from "./paths";

const { setFolderAccess } = AccessRuleService.method;

interface Props {
  kb: string;
  folder: Folder;
}

export function FolderAccessDialog({ kb, folder }: Props): ReactNode {
  function request(form: FormData) {
    const rule = ruleIn(form);
    const change = rule ? ({ case: "access", value: rule } as const) : ({ case: "remove", value: true } as const);
    return { knowledgeBase: kb, folder: folder.path, change };
  }

  return (
    <CallDialog
      title={`Readers of ${describeFolder(folder.path)}`}
      says="The rule covers present and future documents, also in subfolders. Their own rules still apply."
      action="Save"
      method={setFolderAccess}
      outdates={listFolders}
      request={request}
      onDone={() => void invalidate(DocumentService.method.listDocuments)}
    >
      <RuleFields id={folder.access?.id} rule={folder.access} />
      {folder.access && <Text size="sm">Leave all fields empty to remove the rule.</Text>}
    </CallDialog>
  );
}

export function FolderReaderDialog({ kb, folder }: Props): ReactNode {
  return (
    <CallDialog
      title="Add or remove a user or group"
      says={`The rest of the rule of ${describeFolder(folder.path)} stays as it is.`}
      action="Save"
      method={setFolderAccess}
      outdates={listFolders}
      request={(form) => ({
        knowledgeBase: kb,
        folder: folder.path,
        change: { case: "accessEdit" as const, value: ruleEditIn(form) },
      })}
    >
      <RuleEditFields />
    </CallDialog>
  );
}

/** Only opens the new folder, because a folder exists through its documents or its rule. */
export function NewFolderDialog({ kb, folder }: Props): ReactNode {
  const { close } = useDialog();
  const [, navigate] = useLocation();
  const create = useMutation({
    mutationFn: async (form: FormData) => joinPath(folder.path, checkedName(fieldValue(form, "name"))),
    onSuccess: (path) => navigate(folderUrl(kb, path), { replace: true }),
  });
  return (
    <Dialog title="New folder" action="Create" change={create} onSubmit={create.mutate} onClose={close}>
      <TextInput
        name="name"
        label="Name"
        description="The folder is kept once it has a document or a rule."
        maxLength={255}
        required
        data-autofocus
      />
    </Dialog>
  );
}
