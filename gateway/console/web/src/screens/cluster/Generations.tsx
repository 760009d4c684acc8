import { Badge, Progress } from "@mantine/core";
import type { GenerationBuild } from "@v1/cluster_pb";
import { GenerationState } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { type Columns, DataTable, Subtext } from "../../ui/DataTable";
import { count, formatEnum, idOf } from "../../ui/format";
import { Section } from "../../ui/Page";
import { EmptyState } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import type { ClusterMap } from "./map";

const states: Partial<Record<GenerationState, { label: string; colour: string }>> = {
  [GenerationState.BUILDING]: { label: "building", colour: "blue" },
  [GenerationState.PAUSED]: { label: "paused", colour: "gray" },
  [GenerationState.READY]: { label: "awaiting promotion", colour: "teal" },
  [GenerationState.SERVING]: { label: "serving, partly keyword-only", colour: "yellow" },
};

const columns: Columns<GenerationBuild & { node: string }> = {
  "Knowledge base": ({ tenant, knowledgeBase, node }) => (
    <>
      <b>
        {idOf(tenant)}/{idOf(knowledgeBase)}
      </b>
      <Subtext>on {node}</Subtext>
    </>
  ),
  Generation: ({ number, model }) => (
    <>
      {count(number)}
      <Subtext>{model}</Subtext>
    </>
  ),
  State: ({ state, waitReason, interimCount, remainingCount }) => (
    <>
      {state === GenerationState.SERVING && interimCount === remainingCount ? (
        <Badge color="blue">serving, embedding</Badge>
      ) : (
        <Badge color={states[state]?.colour}>{states[state]?.label}</Badge>
      )}
      {waitReason && <Subtext>waiting: {formatEnum(waitReason)}</Subtext>}
    </>
  ),
  Progress: ({ remainingCount, documentCount }) => (
    <>
      <Progress
        my={4}
        aria-label="Reindex progress"
        color="var(--mantine-color-teal-text)"
        value={Math.floor(100 - (100 * Number(remainingCount)) / Math.max(1, Number(documentCount)))}
      />
      <Subtext>
        {count(remainingCount)} of {count(documentCount, "document")} remaining
      </Subtext>
    </>
  ),
  Started: ({ beginTime }) => <RelativeTime time={beginTime} otherwise="unknown" />,
};

export function Generations({ map }: { map: ClusterMap }): ReactNode {
  const rows = map.nodes.flatMap(({ node, builds }) =>
    builds.map((build) => ({ ...build, node: idOf(node?.name ?? "") })),
  );
  return (
    <Section
      title="Reindexes in progress"
      about="Knowledge bases that are building a new generation (index version) while they keep serving searches."
    >
      <DataTable
        label="Reindexing"
        rows={rows}
        keyOf={(row) => `${row.node}/${row.tenant}/${row.knowledgeBase}`}
        columns={columns}
      >
        <EmptyState title="No reindex in progress">
          A reindex starts when the embedding model changes or a tenant requests one.
        </EmptyState>
      </DataTable>
    </Section>
  );
}
