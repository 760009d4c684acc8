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
  "Next try": ({ nextTryTime }) =>
    nextTryTime && timestampMs(nextTryTime) > Date.now() ? <When time={nextTryTime} /> : "with the next call",
};

export function Breakers({ map }: { map: ClusterMap }): ReactNode {
  return (
    <Section
      title="Breakers"
      about="A node leaves a service that fails alone for a while. The breaker closes by itself when the service is back."
    >
      <Records
        label="Breakers"
        rows={map.health?.breakers ?? []}
        keyOf={({ node, service, operation }) => `${node}/${service}/${operation}`}
        columns={columns}
      >
        <Empty title="All breakers are closed">
          No node has given up on its database, cache, vector store or models.
        </Empty>
      </Records>
    </Section>
  );
}
