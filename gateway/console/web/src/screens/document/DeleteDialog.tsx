import { Checkbox, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { ConnectorService } from "@v1/connector_pb";
import { type Document, DocumentService } from "@v1/document_pb";
import type { ReactNode } from "react";
import { api, invalidate } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { idOf } from "../../ui/format";

const { getDocument, listDocuments } = DocumentService.method;

/** Adds a document's path, which is its display name, to the exclude patterns of its connector. */
async function excludeItem({ connector: name, displayName }: Document): Promise<void> {
  const connectors = api(ConnectorService);
  const patterns = (await connectors.getConnector({ name })).connector?.exclude ?? [];
  const exclude = [...new Set([...patterns, `/${displayName.replace(/[\\*?[]/g, "\\$&")}`])];
  await connectors.updateConnector({ connector: { name, exclude }, updateMask: { paths: ["exclude"] } });
}

interface Props {
  document: Document;
  /** The caller may change connectors. */
  mayExclude: boolean;
  onClose(): void;
}

/** Confirms a deletion, and warns if the document will come back. */
export function DeleteDialog({ document, mayExclude, onClose }: Props): ReactNode {
  const remove = useMutation({
    mutationFn: async (exclude: boolean) => {
      if (exclude) {
        await excludeItem(document);
      }
      await api(DocumentService).deleteDocument({ name: document.name });
    },
    onSuccess: () => void invalidate(getDocument, listDocuments),
  });
  return (
    <Dialog
      danger
      title={`Delete ${document.displayName || idOf(document.name)}?`}
      action="Delete"
      change={remove}
      onClose={onClose}
      onSubmit={(form) => remove.mutate(form.has("exclude"), { onSuccess: onClose })}
    >
      <Text size="sm">
        The document is removed from search results immediately and then erased, with a signed erasure receipt. This
        cannot be undone.
      </Text>
      {document.archive && <Text size="sm">It comes back if its archive changes and still has the file.</Text>}
      {document.connector && (
        <Text size="sm">The next run of {idOf(document.connector)} adds it again, unless you exclude it.</Text>
      )}
      {document.connector && !document.site && mayExclude && (
        <Checkbox name="exclude" label="Also exclude it from its connector" />
      )}
    </Dialog>
  );
}
