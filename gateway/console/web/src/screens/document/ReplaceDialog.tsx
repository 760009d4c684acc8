import { Text, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import { type ReactNode, useEffect, useRef } from "react";
import { api, invalidate } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { useDialog } from "../../ui/forms";
import { upload } from "../documents/upload";
import { SyncNotice } from "./SyncNotice";

interface Props {
  kb: string;
  document: Document;
  onReplaced?(): void;
}

/** Uploads a file as the next version of a document. Closing the dialog stops the upload. */
export function ReplaceDialog({ kb, document, onReplaced }: Props): ReactNode {
  const { close } = useDialog();
  const { current: closed } = useRef(new AbortController());
  useEffect(() => () => closed.abort(), [closed]);

  const replace = useMutation({
    async mutationFn(form: FormData) {
      // If somebody has moved or deleted the document, its former origin would create a new one without its rule.
      const { document: replaces } = await api(DocumentService).getDocument({ name: document.name });

      const file = form.get("file") as File;
      const { duplicate } = await upload(kb, { file, path: file.name, replaces }, { signal: closed.signal });
      if (duplicate) {
        throw new Error("The document already has this content.");
      }
    },
    onSuccess: onReplaced,
    onSettled: () => void invalidate(DocumentService.method.getDocument),
  });

  return (
    <Dialog
      title="Replace file"
      action="Replace"
      change={replace}
      onSubmit={(form) => replace.mutate(form, { onSuccess: close })}
      onClose={close}
    >
      <Text size="sm" className="written">
        The file becomes a new version of {document.displayName || "this document"}, which keeps its name, folder,
        access rule and metadata.
        {document.expireTime && " An expiry that was set on the document ends with the current version."}
      </Text>
      <TextInput type="file" name="file" label="New file" variant="unstyled" radius={0} required data-autofocus />
      <SyncNotice document={document} />
    </Dialog>
  );
}
