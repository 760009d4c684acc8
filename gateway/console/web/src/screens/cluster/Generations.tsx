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
  [GenerationState.READY]: { label: "waits to be promoted", colour: "teal" },
  [GenerationState.SERVING]: { label: "serves, partly by words", colour: "yellow" },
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
  State: ({ state, waitReason }) => (
    <>
      <Badge color={states[state]?.colour}>{states[state]?.label}</Badge>
      {waitReason && <Aside>waits: {words(waitReason)}</Aside>}
    </>
  ),
  Progress: ({ remainingCount, documentCount }) => (
    <>
      <Progress
        my={4}
        aria-label="Built"
        color="var(--mantine-color-teal-text)"
        value={Math.floor(100 - (100 * Number(remainingCount)) / Math.max(1, Number(documentCount)))}
      />
      <Aside>
        {count(remainingCount)} of {count(documentCount, "document")} to go
      </Aside>
    </>
  ),
  Began: ({ beginTime }) => <When time={beginTime} otherwise="unknown" />,
};

export function Generations({ map }: { map: ClusterMap }): ReactNode {
  const rows = map.nodes.flatMap(({ node, builds }) =>
    builds.map((build) => ({ ...build, node: idOf(node?.name ?? "") })),
  );
  return (
    <Section
      title="Generations being built"
      about="Knowledge bases that get another model or other chunks, while searches go on."
    >
      <Records
        label="Generations"
        rows={rows}
        keyOf={(row) => `${row.node}/${row.tenant}/${row.knowledgeBase}`}
        columns={columns}
      >
        <Empty title="Nothing is being built">
          A generation begins with another embedding model, or when a tenant rebuilds.
        </Empty>
      </Records>
    </Section>
  );
}
