import { Button } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { ErrorAlert } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { isPendingState } from "../documents/filter";
import { isUploadedFile } from "../documents/placement/namesakes";
import { ShareDocument } from "../sharing/subjects";
import { DeleteDialog } from "./DeleteDialog";
import { MoveDialog } from "./MoveDialog";
import { ReplaceDialog } from "./ReplaceDialog";
import { saveSource } from "./source";

const { cancelDocument, getDocument, reprocessDocument } = DocumentService.method;

export function Actions({ kb, document }: { kb: string; document: Document }): ReactNode {
  const { name } = document;
  const [address, change] = useUrlParams();
  const knowledgeBase = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: kb }).data?.knowledgeBase;
  const mayEdit = useHasRole("editor", knowledgeBase);
  const mayManage = useHasRole("admin", knowledgeBase);
  const download = useMutation({ mutationFn: () => saveSource(document, 0n) });
  const cancel = useCallMutation(cancelDocument, getDocument);
  const reprocess = useCallMutation(reprocessDocument, getDocument);
  const [turn, turnLabel] = isPendingState(document.state) ? [cancel, "Cancel processing"] : [reprocess, "Reprocess"];
  const close = (): void => change({ dialog: undefined }, { replace: true });
  const mayChangeFile = mayEdit && isUploadedFile(document);
  return (
    <>
      {mayEdit && <Button onClick={() => change({ dialog: "access" })}>Share</Button>}
      {document.sha256 && (
        <Button variant="default" loading={download.isPending} onClick={() => download.mutate()}>
          Download
        </Button>
      )}
      {mayChangeFile && (
        <>
          <Button variant="default" onClick={() => change({ dialog: "replace" })}>
            Replace file
          </Button>
          <Button variant="default" onClick={() => change({ dialog: "move" })}>
            Move or rename
          </Button>
        </>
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
      {mayEdit && address.get("dialog") === "access" && (
        <ShareDocument kb={kb} document={document} isAdmin={mayManage} />
      )}
      {mayChangeFile && address.get("dialog") === "replace" && <ReplaceDialog kb={kb} document={document} />}
      {mayChangeFile && address.get("dialog") === "move" && <MoveDialog kb={kb} document={document} />}
      {mayEdit && address.get("dialog") === "delete" && (
        <DeleteDialog document={document} mayExclude={mayManage} onClose={close} />
      )}
    </>
  );
}
