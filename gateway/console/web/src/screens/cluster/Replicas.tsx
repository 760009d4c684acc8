import { Badge } from "@mantine/core";
import { type Replica, ReplicaState } from "@v1/replica_pb";
import type { ReactNode } from "react";
import { type Columns, DataTable, Subtext } from "../../ui/DataTable";
import { bytes, count, formatDuration, formatEnum, idOf } from "../../ui/format";
import { Section } from "../../ui/Page";
import { type ClusterMap, subjectOf } from "./map";

type Row = Replica & { subject: string; owner: string };

const colours: Partial<Record<ReplicaState, string>> = {
  [ReplicaState.SERVING]: "green",
  [ReplicaState.LOADING]: "blue",
};

const columns: Columns<Row> = {
  "Knowledge base": ({ subject, owner }) => (
    <>
      <b>{subject}</b>
      <Subtext>owned by {owner}</Subtext>
    </>
  ),
  Node: ({ node }) => idOf(node),
  State: ({ state }) => <Badge color={colours[state] ?? "red"}>{formatEnum(ReplicaState[state])}</Badge>,
  Lag: ({ lagRevisions, lag }) => (lag ? `${count(lagRevisions, "revision")} for ${formatDuration(lag)}` : "none"),
  Searches: ({ searchCount }) => count(searchCount),
  Index: ({ indexBytes }) => bytes(indexBytes),
};

export function Replicas({ map }: { map: ClusterMap }): ReactNode {
  const rows = map.nodes.flatMap(({ node, resources }) =>
    (resources?.replicaSets ?? []).flatMap((set) =>
      set.replicas.map((replica) => ({ ...replica, subject: subjectOf(set), owner: idOf(node?.name ?? "") })),
    ),
  );

  return (
    rows.length > 0 && (
      <Section title="Replicas" about="These copies of an index answer searches, and take over without loading.">
        <DataTable
          label="Replicas"
          rows={rows}
          keyOf={({ subject, owner, node }) => `${owner}/${subject}/${node}`}
          columns={columns}
        />
      </Section>
    )
  );
}
