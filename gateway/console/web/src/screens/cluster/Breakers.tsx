import { timestampMs } from "@bufbuild/protobuf/wkt";
import { Badge } from "@mantine/core";
import { type Breaker, BreakerState } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { type Columns, DataTable, Subtext } from "../../ui/DataTable";
import { formatEnum, idOf } from "../../ui/format";
import { Section } from "../../ui/Page";
import { EmptyState } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import type { ClusterMap } from "./map";

const columns: Columns<Breaker> = {
  Service: ({ service, operation }) => (
    <>
      <b>{formatEnum(operation)}</b>
      <Subtext>{formatEnum(service)}</Subtext>
    </>
  ),
  Node: ({ node }) => idOf(node),
  State: ({ state }) => (
    <Badge color={state === BreakerState.OPEN ? "red" : "yellow"}>{formatEnum(BreakerState[state])}</Badge>
  ),
  Opened: ({ sinceTime }) => <RelativeTime time={sinceTime} />,
  "Last failure": ({ lastFailure, lastFailureTime }) => (
    <>
      {formatEnum(lastFailure)}
      <Subtext>
        <RelativeTime time={lastFailureTime} />
      </Subtext>
    </>
  ),
  "Next attempt": ({ nextTryTime }) =>
    nextTryTime && timestampMs(nextTryTime) > Date.now() ? <RelativeTime time={nextTryTime} /> : "on the next call",
};

export function Breakers({ map }: { map: ClusterMap }): ReactNode {
  return (
    <Section
      title="Circuit breakers"
      about="An open circuit breaker stops a node from calling a failing dependency. It closes automatically on recovery."
    >
      <DataTable
        label="Circuit breakers"
        rows={map.health?.breakers ?? []}
        keyOf={({ node, service, operation }) => `${node}/${service}/${operation}`}
        columns={columns}
      >
        <EmptyState title="All circuit breakers are closed">
          No node is blocking calls to its database, cache, vector store or models.
        </EmptyState>
      </DataTable>
    </Section>
  );
}
