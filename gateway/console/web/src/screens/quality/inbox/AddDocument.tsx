import { Button, FileButton } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { DocumentService } from "@v1/document_pb";
import type { ReactNode } from "react";
import { invalidate } from "../../../api/calls";
import { ErrorAlert } from "../../../ui/QueryResult";
import { topLevel } from "../../documents/folders/paths";
import type { PlacedFile } from "../../documents/placement/namesakes";
import { usePlacement } from "../../documents/placement/usePlacement";
import { useUploadRule } from "../../documents/UploadRule";
import { upload } from "../../documents/upload";

interface Props {
  kb: string;
  uid: string;
  onAdded(document: string): void;
}

/** Uploads a file to the top level. As in the list of documents, it asks first if a document has the same name. */
export function AddDocument({ kb, uid, onAdded }: Props): ReactNode {
  const access = useUploadRule(uid);
  const { place, prompt } = usePlacement(kb, Boolean(access));
  const add = useMutation({
    async mutationFn(files: PlacedFile[]) {
      for (const file of files) {
        const { document } = await upload(kb, { ...file, access: access && { ...access } });
        if (document) onAdded(document.name);
      }
    },
    onSettled: () => void invalidate(DocumentService.method.getDocument),
  });

  function pick(file: File | null): void {
    if (file) place({ folder: topLevel, files: [{ file, path: file.name }], send: (placed) => add.mutate(placed) });
  }

  // The input is reset, or choosing the same file again would fire no event.
  const reset = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    currentTarget.value = "";
  };
  return (
    <>
      <FileButton onChange={pick} inputProps={{ onClick: reset }}>
        {(props) => (
          <Button {...props} size="xs" variant="default" loading={add.isPending}>
            Add a document
          </Button>
        )}
      </FileButton>
      <ErrorAlert error={add.error} />
      {prompt}
    </>
  );
}
