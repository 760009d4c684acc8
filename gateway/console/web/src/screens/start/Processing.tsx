import { Anchor, Group, Progress, Stack, Text } from "@mantine/core";
import { type Document, DocumentService, DocumentState } from "@v1/document_pb";
import type { Progress as Advance } from "@v1/event_pb";
import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { useThrottledRefetch, useWatch } from "../../api/watch";
import { bytes, count, formatEnum, idOf } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { StateBadge } from "../../ui/StateBadge";
import { documentPath } from "../../ui/urlParams";
import { waits } from "../documents/DocumentCells";

const meanings: Partial<Record<DocumentState, string>> = {
  [DocumentState.QUEUED]: "Waiting to be processed",
  [DocumentState.PARSING]: "Extracting text",
  [DocumentState.CHUNKING]: "Splitting into chunks",
  [DocumentState.EMBEDDING]: "Ready for keyword search; computing embeddings",
  [DocumentState.INDEXING]: "Writing the index",
  [DocumentState.READY]: "Ready for keyword and semantic search",
  [DocumentState.READY_EMPTY]: "No text found. Try another file",
};

const archiveTypes = /^application\/(zip|gzip|zstd|x-tar|x-bzip2)$/;

/** Shows the live processing state of the newest documents. */
export default function Processing({ kb, documents }: { kb: string; documents: Document[] }): ReactNode {
  const [advances, setAdvances] = useState<Record<string, Advance>>({});
  const readSoon = useThrottledRefetch(DocumentService.method.listDocuments);
  const error = useWatch(kb, (item) => {
    if (item.case === "progress") {
      setAdvances((before) => ({ ...before, [item.value.document]: item.value }));
    } else if (item.case !== "heartbeat") {
      readSoon();
    }
  });
  return (
    <Stack gap="sm">
      <ErrorAlert error={error} />
      {documents.map((document) => (
        <Row key={document.name} document={document} advance={advances[document.name]} />
      ))}
      {documents.length > 1 && (
        <Anchor component={Link} to={`/kbs/${kb}/documents`} size="sm">
          All documents in {kb}
        </Anchor>
      )}
    </Stack>
  );
}

function Row({ document, advance }: { document: Document; advance?: Advance }): ReactNode {
  const newer = advance?.version === document.version && advance.state >= document.state;
  const { state, fraction, waitReason } = newer ? advance : { ...document, fraction: document.progress };
  const name = document.displayName || idOf(document.name);
  const unpacked = state === DocumentState.READY_EMPTY && archiveTypes.test(document.mediaType);
  const meaning = unpacked ? "An archive. Its files are separate documents" : meanings[state];
  const facts = [
    bytes(document.sizeBytes),
    document.chunkCount > 0 && count(document.chunkCount, "chunk"),
    document.error?.message || waits[waitReason] || (waitReason ? `Waiting: ${formatEnum(waitReason)}` : meaning),
  ];
  return (
    <Stack gap={4} role="group" aria-label={name} aria-live="polite">
      <Group justify="space-between" wrap="nowrap">
        <Anchor component={Link} to={documentPath(document.name)} size="sm" fw={600} className="written">
          {name}
        </Anchor>
        <StateBadge state={DocumentState[state]} />
      </Group>
      {state <= DocumentState.READY && (
        <Progress size="sm" aria-label="Processed" value={percentDone(state, fraction)} />
      )}
      <Text size="xs" c={document.error ? "red" : "dimmed"} className="written">
        {facts.filter(Boolean).join(" · ")}
      </Text>
    </Stack>
  );
}

/** Embedding takes most of the time, so it gets most of the bar. */
function percentDone(state: DocumentState, fraction: number): number {
  if (state === DocumentState.EMBEDDING) {
    return Math.round(25 + 70 * fraction);
  }
  return state < DocumentState.EMBEDDING ? 5 * state : 100;
}
