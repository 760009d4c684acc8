import { Anchor, Checkbox, Group, Progress, Text } from "@mantine/core";
import { type Document, DocumentState } from "@v1/document_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { FileIcon } from "../../ui/FileIcon";
import { bytes, count, formatEnum, idOf } from "../../ui/format";
import { RelativeTime } from "../../ui/RelativeTime";
import { Restricted } from "../../ui/Restricted";
import { StateBadge } from "../../ui/StateBadge";
import { documentPath } from "../../ui/urlParams";
import { isPendingState } from "./filter";
import { isRestricted } from "./placement/namesakes";
import type { Selection } from "./selection";

export function DocumentCells({ document, selection }: { document: Document; selection?: Selection }): ReactNode {
  const id = idOf(document.name);
  const name = document.displayName || id;
  const failed = document.state === DocumentState.FAILED;
  return (
    <>
      {selection && (
        <td>
          <Checkbox
            radius="sm"
            aria-label={`Select ${name}`}
            checked={selection.has(id)}
            disabled={!selection.mayToggle(id)}
            onChange={() => selection.toggle(id)}
          />
        </td>
      )}
      <td className="name">
        <Group gap={0} wrap="nowrap">
          <FileIcon mediaType={document.mediaType} />
          <Anchor component={Link} to={documentPath(document.name)} title={name} size="sm" fw={500} truncate>
            {name}
          </Anchor>
          {isRestricted(document) && <Restricted />}
        </Group>
        <Text size="xs" c={failed ? "red" : "dimmed"} className="remark" title={document.error?.message}>
          {failed ? document.error?.message : (describeWait(document) ?? facts(document))}
        </Text>
      </td>
      <td className="state">
        <StateBadge state={DocumentState[document.state] ?? ""} />
        {isPendingState(document.state) && document.progress > 0 && (
          <Progress size="xs" mt={4} color="blue" aria-label="Progress" value={Math.round(100 * document.progress)} />
        )}
      </td>
      <td className="figure">{document.chunkCount ? count(document.chunkCount) : "–"}</td>
      <td className="figure">{document.sizeBytes ? bytes(document.sizeBytes) : "–"}</td>
      <td className="figure changed">
        <RelativeTime time={document.updateTime} />
      </td>
    </>
  );
}

export const waits: Record<string, string> = {
  VECTOR_OPERATION_LIMIT: "The rate limit for vector operations was reached.",
  CONCURRENCY_LIMIT: "In the queue: other documents are being processed first.",
  STORE_FULL: "Waiting for free disk space on the server.",
};

/** Describes why a document is waiting. The time comes first, since a long reason is truncated. */
export function describeWait({ state, waitReason, waitUntil, error }: Document): ReactNode {
  if (!isPendingState(state)) {
    return undefined;
  }
  const why =
    waits[waitReason] ?? error?.message ?? (waitReason && `Waiting for a dependency: ${formatEnum(waitReason)}.`);
  const until = waitReason ? waitUntil : error?.retryTime;
  if (!until) {
    return why || (state === DocumentState.QUEUED ? "Waiting to be processed." : undefined);
  }
  return (
    <>
      {waits[waitReason] ? "Resumes" : "Next attempt"} <RelativeTime time={until} />: {why}
    </>
  );
}

function facts({ folder, version, pages, metadata, warnings, title }: Document): string {
  const values = Object.entries(metadata).map(([key, value]) => `${key}: ${value}`);
  const all = [
    folder && `in ${folder}`,
    version > 1 && `version ${version}`,
    pages && count(pages, "page"),
    ...values.sort(),
    ...warnings,
    title,
  ];
  return all.filter(Boolean).join(" · ");
}
