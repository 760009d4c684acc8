import { Badge, Progress } from "@mantine/core";
import type { GenerationBuild } from "@v1/cluster_pb";
import { GenerationState } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { count, idOf, words } from "../../ui/format";
import { Empty } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Records } from "../../ui/Records";
import { When } from "../../ui/When";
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
      <Aside>on {node}</Aside>
    </>
  ),
  Generation: ({ number, model }) => (
    <>
      {count(number)}
      <Aside>{model}</Aside>
    </>
  ),
  State: ({ state, waitReason, interimCount, remainingCount }) => (
    <>
      {state === GenerationState.SERVING && interimCount === remainingCount ? (
        <Badge color="blue">serving, embedding</Badge>
      ) : (
        <Badge color={states[state]?.colour}>{states[state]?.label}</Badge>
      )}
      {waitReason && <Aside>waiting: {words(waitReason)}</Aside>}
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
      <Aside>
        {count(remainingCount)} of {count(documentCount, "document")} remaining
      </Aside>
    </>
  ),
  Started: ({ beginTime }) => <When time={beginTime} otherwise="unknown" />,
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
      <Records
        label="Reindexing"
        rows={rows}
        keyOf={(row) => `${row.node}/${row.tenant}/${row.knowledgeBase}`}
        columns={columns}
      >
        <Empty title="No reindex in progress">
          A reindex starts when the embedding model changes or a tenant requests one.
        </Empty>
      </Records>
    </Section>
  );
}
