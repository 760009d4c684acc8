import { Button } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type Document, DocumentService } from "@v1/document_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useMay } from "../../api/caller";
import { useChange, useRead } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { idOf } from "../../ui/format";
import { Problem } from "../../ui/Loaded";
import { save } from "../../ui/save";
import { pending } from "../documents/filter";
import { DeleteDialog } from "./DeleteDialog";
import { sourceOf } from "./source";

const { cancelDocument, getDocument, reprocessDocument } = DocumentService.method;

export function Actions({ kb, document }: { kb: string; document: Document }): ReactNode {
  const { name } = document;
  const label = document.displayName || idOf(name);
  const [address, change] = useAddress();
  const knowledgeBase = useRead(KnowledgeBaseService.method.getKnowledgeBase, { name: kb }).data?.knowledgeBase;
  const mayEdit = useMay("editor", knowledgeBase);
  const mayManage = useMay("admin", knowledgeBase);
  const download = useMutation({ mutationFn: async () => save(idOf(label), await sourceOf(name, 0n)) });
  const cancel = useChange(cancelDocument, getDocument);
  const reprocess = useChange(reprocessDocument, getDocument);
  const [turn, turnLabel] = pending(document.state) ? [cancel, "Cancel processing"] : [reprocess, "Reprocess"];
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
      <Problem error={download.error ?? turn.error} />
      {mayEdit && address.get("dialog") === "delete" && (
        <DeleteDialog document={document} mayExclude={mayManage} onClose={close} />
      )}
    </>
  );
}
