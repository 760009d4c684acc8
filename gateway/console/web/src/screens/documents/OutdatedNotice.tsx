import { Alert, Button, Group, List, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { VisionPages } from "@v1/config_pb";
import { DocumentAction, DocumentService, ReaderState } from "@v1/document_pb";
import { type KnowledgeBase, KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { type ReactNode, useState } from "react";
import { api, invalidate, useCallQuery } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { bytes, count } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";

const { listDocuments } = DocumentService.method;

/** Returns a mutation that applies an action to all documents in a reader state. */
function useChangeAll(parent: string, action: DocumentAction, readerState: ReaderState) {
  return useMutation({
    async mutationFn() {
      const request = { parent, action, filter: { readerState }, pageToken: "" };
      do {
        request.pageToken = (await api(DocumentService).batchChangeDocuments(request)).nextPageToken;
      } while (request.pageToken);
    },
    onSettled: () => void invalidate(listDocuments, KnowledgeBaseService.method.getKnowledgeBase),
  });
}

/** Tells an editor of the documents that an older reader has processed, and starts or stops their reprocessing. */
export function OutdatedNotice({ base }: { base: KnowledgeBase }): ReactNode {
  const [asking, setAsking] = useState(false);
  const stop = useChangeAll(base.name, DocumentAction.CANCEL, ReaderState.REPROCESSING);
  const { outdatedCount = 0n, reprocessingCount = 0n } = base.readers ?? {};
  if (!outdatedCount && !reprocessingCount) return null;

  return (
    <Alert color="blue" role="status" py="xs">
      <Group justify="space-between" gap="xs">
        {reprocessingCount ? (
          <>
            <Text size="sm">
              Reprocessing {count(reprocessingCount, "outdated document")}. Searches use the old text meanwhile.
            </Text>
            <Button size="xs" variant="default" loading={stop.isPending} onClick={() => stop.mutate()}>
              Stop
            </Button>
          </>
        ) : (
          <>
            <Text size="sm">
              An earlier release of Granary processed {count(outdatedCount, "document")} that this one may read better.
            </Text>
            <Button size="xs" variant="default" onClick={() => setAsking(true)}>
              Reprocess outdated
            </Button>
          </>
        )}
      </Group>
      <ErrorAlert error={stop.error} />
      {asking && <CostDialog base={base} onClose={() => setAsking(false)} />}
    </Alert>
  );
}

function CostDialog({ base, onClose }: { base: KnowledgeBase; onClose(): void }): ReactNode {
  const readerState = ReaderState.OUTDATED;
  const read = useCallQuery(listDocuments, { parent: base.name, readerState, count: true, pageSize: 1 });
  const start = useChangeAll(base.name, DocumentAction.REPROCESS_OUTDATED, readerState);
  const cost = read.data?.reprocessingCost;
  const config = base.effectiveConfig?.config;
  const usesLlm = config?.figures?.describe || (config?.vision?.pages ?? 0) > VisionPages.NONE;

  return (
    <Dialog
      title="Reprocess outdated documents"
      action="Reprocess"
      disabled={!cost}
      change={start}
      onSubmit={() => start.mutate(undefined, { onSuccess: onClose })}
      onClose={onClose}
    >
      <ErrorAlert error={read.error} />
      {cost && (
        <List size="sm" spacing={4}>
          <List.Item>
            Granary parses {count(cost.documentCount, "document")} with {count(cost.pageCount, "page")} (
            {bytes(cost.sourceBytes)}).
          </List.Item>
          <List.Item>
            OCR reads only scans and pictures of text, on up to {count(cost.ocrPageCount, "page")} and in{" "}
            {count(cost.ocrDocumentCount, "other document")}.
          </List.Item>
          <List.Item>Of {count(cost.embeddedChunkCount, "chunk")}, only those that change are embedded.</List.Item>
          {usesLlm && <List.Item>The LLM gets the figures or pages that it has not read yet.</List.Item>}
        </List>
      )}
      <Text size="sm">This runs in the background. A document that fails or lacks OCR keeps its old text.</Text>
    </Dialog>
  );
}
