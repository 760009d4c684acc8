import { Button } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { idOf } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { saveFile } from "../../ui/saveFile";
import { useUrlParams } from "../../ui/urlParams";
import { isPendingState } from "../documents/filter";
import { DeleteDialog } from "./DeleteDialog";
import { downloadSource } from "./source";

const { cancelDocument, getDocument, reprocessDocument } = DocumentService.method;

export function Actions({ kb, document }: { kb: string; document: Document }): ReactNode {
  const { name } = document;
  const label = document.displayName || idOf(name);
  const [address, change] = useUrlParams();
  const knowledgeBase = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: kb }).data?.knowledgeBase;
  const mayEdit = useHasRole("editor", knowledgeBase);
  const mayManage = useHasRole("admin", knowledgeBase);
  const download = useMutation({ mutationFn: async () => saveFile(idOf(label), await downloadSource(name, 0n)) });
  const cancel = useCallMutation(cancelDocument, getDocument);
  const reprocess = useCallMutation(reprocessDocument, getDocument);
  const [turn, turnLabel] = isPendingState(document.state) ? [cancel, "Cancel processing"] : [reprocess, "Reprocess"];
  const close = (): void => change({ dialog: undefined }, { replace: true });
  return (
    <>
      {document.sha256 && (
        <Button variant="default" loading={download.isPending} onClick={() => download.mutate()}>
          Download
        </Button>
      )}
      {mayEdit && (
        <Button variant="default" onClick={() => turn.isPending || turn.mutate({ name })}>
          {turnLabel}
        </Button>
      )}
      {mayEdit && (
        <Button variant="light" color="red" onClick={() => change({ dialog: "delete" })}>
          Delete
        </Button>
      )}
      <ErrorAlert error={download.error ?? turn.error} />
      {mayEdit && address.get("dialog") === "delete" && (
        <DeleteDialog document={document} mayExclude={mayManage} onClose={close} />
      )}
    </>
  );
}
