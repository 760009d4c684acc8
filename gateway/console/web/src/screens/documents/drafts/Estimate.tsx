import { Alert, Text } from "@mantine/core";
import type { EstimateDraftResponse } from "@v1/draft_pb";
import type { ReactNode } from "react";
import { bytes, count, formatDuration } from "../../../ui/format";

/** Summarizes the estimated result and cost of committing a draft. */
export function Estimate({ of }: { of: EstimateDraftResponse }): ReactNode {
  const descriptions = of.descriptionCount && `up to ${count(of.descriptionCount, "figure description")}`;
  const pages = of.visionPageCount && `${count(of.visionPageCount, "page")} for the LLM`;
  const llmWork = [descriptions, pages].filter(Boolean).join(" and ");
  const parts = [
    count(of.newCount, "new document"),
    of.changedCount && `${count(of.changedCount)} changed`,
    of.unchangedCount && `${count(of.unchangedCount)} unchanged`,
    of.failedCount && `${count(of.failedCount)} failed to parse`,
    count(of.chunkCount, "chunk"),
    of.storageBytes < 0 ? `${bytes(-of.storageBytes)} freed` : bytes(of.storageBytes),
    count(of.vectorOperations, "vector operation"),
    llmWork && `${llmWork} (about ${count(of.llmInputTokens + of.llmOutputTokens, "LLM token")})`,
    of.processingTime && `ready in about ${formatDuration(of.processingTime)}`,
    of.pendingCount && `${count(of.pendingCount)} still being parsed`,
  ];
  return (
    <>
      <Text size="sm" role="status">
        <b>Estimate:</b> {parts.filter(Boolean).join(" · ")}
      </Text>
      {of.refused && <Alert color="red">This draft cannot be added: {of.refusalMessage}</Alert>}
    </>
  );
}
