import { CloseButton, Group, NavLink, Paper } from "@mantine/core";
import { DraftEffect, DraftService, type DraftSource } from "@v1/draft_pb";
import type { ReactNode } from "react";
import { useCallMutation } from "../../../api/calls";
import { bytes, count, formatEnum, idOf } from "../../../ui/format";
import { ErrorAlert } from "../../../ui/QueryResult";
import { useUrlParams } from "../../../ui/urlParams";

const { estimateDraft, getDraft, removeDraftSource } = DraftService.method;

export function labelOf(source: DraftSource): string {
  return source.displayName || source.origin || source.documentId || `Source ${idOf(source.name)}`;
}

export function Sources({ sources, shown }: { sources: DraftSource[]; shown?: DraftSource }): ReactNode {
  const [, change] = useUrlParams();
  const removal = useCallMutation(removeDraftSource, getDraft, estimateDraft);
  return (
    <Paper component="section" aria-label="Sources" w={{ sm: 340 }} mah="60dvh" p={4} style={{ overflowY: "auto" }}>
      <ErrorAlert error={removal.error} />
      {sources.map((source) => (
        <Group key={source.name} gap={4} wrap="nowrap">
          <NavLink
            component="button"
            className="written"
            bdrs="sm"
            color="gray"
            styles={{ description: { opacity: 1 } }}
            label={labelOf(source)}
            description={about(source)}
            active={source === shown}
            aria-current={source === shown}
            onClick={() => change({ source: idOf(source.name) }, { replace: true })}
          />
          <CloseButton aria-label={`Remove ${labelOf(source)}`} onClick={() => removal.mutate({ name: source.name })} />
        </Group>
      ))}
    </Paper>
  );
}

function about({ error, effect, chunkCount, sizeBytes }: DraftSource): string {
  if (error) {
    return "failed to parse";
  }
  return effect
    ? `${formatEnum(DraftEffect[effect])} · ${count(chunkCount, "chunk")} · ${bytes(sizeBytes)}`
    : "not chunked yet";
}
