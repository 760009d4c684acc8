import { timestampMs } from "@bufbuild/protobuf/wkt";
import { Badge } from "@mantine/core";
import { type Breaker, BreakerState } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { idOf, words } from "../../ui/format";
import { Empty } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Records } from "../../ui/Records";
import { When } from "../../ui/When";
import type { ClusterMap } from "./map";

const columns: Columns<Breaker> = {
  Service: ({ service, operation }) => (
    <>
      <b>{words(operation)}</b>
      <Aside>{words(service)}</Aside>
    </>
  ),
  Node: ({ node }) => idOf(node),
  State: ({ state }) => (
    <Badge color={state === BreakerState.OPEN ? "red" : "yellow"}>{words(BreakerState[state])}</Badge>
  ),
  Opened: ({ sinceTime }) => <When time={sinceTime} />,
  "Last failure": ({ lastFailure, lastFailureTime }) => (
    <>
      {words(lastFailure)}
      <Aside>
        <When time={lastFailureTime} />
      </Aside>
    </>
  ),
  "Next attempt": ({ nextTryTime }) =>
    nextTryTime && timestampMs(nextTryTime) > Date.now() ? <When time={nextTryTime} /> : "on the next call",
};

export function Breakers({ map }: { map: ClusterMap }): ReactNode {
  return (
    <Section
      title="Circuit breakers"
      about="An open circuit breaker stops a node from calling a failing dependency. It closes automatically on recovery."
    >
      <Records
        label="Circuit breakers"
        rows={map.health?.breakers ?? []}
        keyOf={({ node, service, operation }) => `${node}/${service}/${operation}`}
        columns={columns}
      >
        <Empty title="All circuit breakers are closed">
          No node is blocking calls to its database, cache, vector store or models.
        </Empty>
      </Records>
    </Section>
  );
}
