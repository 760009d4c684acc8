import { Button, Text } from "@mantine/core";
import type { ClusterView, ViewOverride } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { type Columns, DataTable, RowAction } from "../../ui/DataTable";
import { idOf } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { useHandoverAnimation } from "./handoverAnimation";
import { MoveDialogs } from "./MoveDialogs";
import { type ClusterMap, isMoving, liveNodes, nodesOf, subjectOf } from "./map";
import { NodeCard } from "./NodeCard";
import { PlacementLookup } from "./PlacementLookup";
import { Replicas } from "./Replicas";
import "./cluster.css";

const colours = ["teal", "blue", "violet", "orange", "green", "yellow"];
const colourOf = (index: number): string => `var(--mantine-color-${colours[index % colours.length]}-text)`;

export function NodeMap({ map }: { map: ClusterMap }): ReactNode {
  const { open } = useDialog();
  const board = useHandoverAnimation();
  const partitions = Math.max(
    1,
    nodesOf(map).reduce((sum, node) => sum + node.partitions, 0),
  );
  const several = liveNodes(map).length > 1;
  return (
    <>
      <Section
        title="Nodes"
        about="The tenants and knowledge bases that each node currently has in memory."
        actions={
          several && (
            <>
              <Button variant="default" onClick={() => open("rebalance")}>
                Rebalance
              </Button>
              <Button variant="default" onClick={() => open("relocate")}>
                Relocate a tenant
              </Button>
            </>
          )
        }
      >
        {map.view && <Shares map={map} />}
        <div className="nodes" ref={board}>
          {map.nodes.map(
            (mapped, index) =>
              mapped.node && (
                <NodeCard
                  key={mapped.node.name}
                  node={mapped.node}
                  work={mapped}
                  colour={colourOf(index)}
                  share={mapped.node.partitions / partitions}
                  mayDrain={several && !isMoving(map)}
                />
              ),
          )}
        </div>
      </Section>
      <Replicas map={map} />
      <PlacementLookup view={map.view} />
      {map.view && <Relocated view={map.view} />}
      {map.view && <MoveDialogs map={map} />}
    </>
  );
}

function Shares({ map }: { map: ClusterMap }): ReactNode {
  const step = map.view?.round ? `: step ${map.view.round} of ${map.view.roundCount}` : "";
  return (
    <div>
      {/* The cards say the same in figures. */}
      <div className="shares" aria-hidden>
        {nodesOf(map).map(({ name, partitions }, index) => (
          <div key={name} style={{ flexGrow: partitions, background: colourOf(index) }}>
            {partitions > 0 && idOf(name)}
          </div>
        ))}
      </div>
      <Text size="xs" c="dimmed" mt={4} role="status">
        {isMoving(map) ? `Moving partitions${step}` : "Partition distribution. No partitions are moving."}
      </Text>
    </div>
  );
}

const relocatedColumns: Columns<ViewOverride> = {
  Name: (row) => <b>{subjectOf(row)}</b>,
  Node: ({ node }) => idOf(node),
  Moved: ({ automatic }) => (automatic ? "by load balancing" : "by an operator"),
};

function Relocated({ view }: { view: ClusterView }): ReactNode {
  const { open } = useDialog();
  return (
    view.overrides.length > 0 && (
      <Section title="Relocated" about="These tenants and knowledge bases override the partition table.">
        <DataTable
          label="Relocated"
          rows={view.overrides}
          keyOf={subjectOf}
          columns={relocatedColumns}
          actions={({ tenant, knowledgeBase }) =>
            !knowledgeBase && <RowAction verb="Unpin" of={idOf(tenant)} onClick={() => open("home", idOf(tenant))} />
          }
        />
      </Section>
    )
  );
}
