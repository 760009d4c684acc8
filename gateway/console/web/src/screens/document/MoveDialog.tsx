import { AlreadyExists } from "@granary/errors";
import { escapePath } from "@granary/names";
import { TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { AccessRuleService } from "@v1/access_rule_pb";
import { type Document, DocumentService } from "@v1/document_pb";
import { type ReactNode, useId } from "react";
import { api, invalidate, useCallQuery } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { fieldValue, useDialog } from "../../ui/forms";
import { acceptsFiles, getFolder, listFolders, originPrefixOf } from "../documents/folders/listing";
import { baseName, checkedName, joinPath, topLevel } from "../documents/folders/paths";
import { pathOf } from "../documents/placement/namesakes";
import { SyncNotice } from "./SyncNotice";

/** Moves or renames a file. The transport asks first if that takes it out of a restricted folder. */
export function MoveDialog({ kb, document }: { kb: string; document: Document }): ReactNode {
  const { close } = useDialog();
  const suggestions = useId();
  const folders = useCallQuery(listFolders, { knowledgeBase: kb, recursive: true, pageSize: 1000 }).data?.folders;

  const move = useMutation({
    async mutationFn(form: FormData) {
      const displayName = checkedName(fieldValue(form, "name"));
      const folder = await getFolder(kb, fieldValue(form, "folder") || topLevel);
      if (joinPath(folder.path, displayName) === pathOf(document)) {
        return; // a new origin would detach the document from its file on a disk
      }

      const origin = originPrefixOf(folder) + escapePath(displayName);
      await api(DocumentService).updateDocument({
        document: { name: document.name, displayName, origin },
        updateMask: { paths: ["display_name", "origin"] },
      });
    },
    onSuccess: () => invalidate(DocumentService.method.getDocument, AccessRuleService.method.explainAccess),
  });

  const isTaken = move.error instanceof AlreadyExists;
  const error = isTaken ? new Error("That folder already has a document with this name.") : move.error;
  return (
    <Dialog
      title="Move or rename"
      action="Save"
      change={{ isPending: move.isPending, error }}
      onSubmit={(form) => move.mutate(form, { onSuccess: close })}
      onClose={close}
    >
      <TextInput name="name" label="Name" defaultValue={baseName(document.displayName)} required data-autofocus />
      <TextInput
        name="folder"
        label="Folder"
        description="An existing or a new folder, such as hr/2027. Leave it empty for the top level."
        defaultValue={document.folder}
        list={suggestions}
        autoComplete="off"
      />
      <datalist id={suggestions}>
        {folders?.filter(acceptsFiles).map(({ path, restricted }) => (
          <option key={path} value={path} label={restricted ? `${path} (restricted)` : undefined} />
        ))}
      </datalist>
      <SyncNotice document={document} />
    </Dialog>
  );
}
