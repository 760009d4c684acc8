import { TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Folder } from "@v1/access_rule_pb";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { Dialog } from "../../../ui/Dialog";
import { fieldValue, useDialog } from "../../../ui/forms";
import { folderUrl } from "./FolderLink";
import { checkedName, joinPath } from "./paths";

interface Props {
  kb: string;
  folder: Folder;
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
