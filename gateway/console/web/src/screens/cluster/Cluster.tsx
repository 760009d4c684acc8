import { Alert, Badge } from "@mantine/core";
import { HealthState } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { Redirect } from "wouter";
import { count, formatEnum } from "../../ui/format";
import { Page } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { TabLinks } from "../../ui/TabLinks";
import { Breakers } from "./Breakers";
import { DeadLetters } from "./DeadLetters";
import { Generations } from "./Generations";
import { type ClusterMap, isOnlyWorker, nodesOf, useClusterMap } from "./map";
import { NodeMap } from "./NodeMap";
import { Resources } from "./Resources";
import { Scaling } from "./Scaling";
import { Tenants } from "./Tenants";
import { Usage } from "./Usage";

const tabs = [
  { to: "/cluster", label: "Nodes", Content: NodeMap },
  { to: "/cluster/tenants", label: "Tenants", Content: Tenants },
  { to: "/cluster/usage", label: "Usage", Content: Usage },
  { to: "/cluster/resources", label: "Resources", Content: Resources },
  { to: "/cluster/dead-letters", label: "Dead letters", Content: DeadLetters },
  { to: "/cluster/breakers", label: "Circuit breakers", Content: Breakers },
  { to: "/cluster/generations", label: "Reindexing", Content: Generations },
  { to: "/cluster/scaling", label: "Scaling", Content: Scaling },
];

const healthColours = {
  [HealthState.UNSPECIFIED]: "gray",
  [HealthState.OK]: "teal",
  [HealthState.DEGRADED]: "yellow",
  [HealthState.UNAVAILABLE]: "red",
};

/** Problems that the map already shows. An alert for them would shift the layout during the animation. */
const onTheMap = ["PARTITIONS_MOVING", "HANDOVERS_PENDING"];

export default function Cluster({ tab }: { tab?: string }): ReactNode {
  const read = useClusterMap(tab ? 3000 : 1000);
  const current = tabs.find(({ to }) => to === (tab ? `/cluster/${tab}` : "/cluster"));
  if (!current) {
    return <Redirect to="/cluster" replace />;
  }
  const health = read.failureCount === 0 ? read.data?.health : undefined;
  const problems = health?.problems.filter(({ reason }) => !onTheMap.includes(reason)) ?? [];
  return (
    <Page
      title="Cluster"
      about={read.data && summary(read.data)}
      actions={
        health && (
          <Badge size="lg" role="status" color={healthColours[health.state]}>
            {health.state === HealthState.OK ? "healthy" : formatEnum(HealthState[health.state])}
          </Badge>
        )
      }
    >
      <TabLinks label="Cluster" tabs={tabs} />
      {health && problems.length > 0 && (
        <Alert color={healthColours[health.state]}>
          {problems.map(({ message }) => (
            <div key={message}>{message}</div>
          ))}
        </Alert>
      )}
      <QueryResult of={read}>{(map) => <current.Content map={map} />}</QueryResult>
    </Page>
  );
}

function summary(map: ClusterMap): ReactNode {
  const { view, health } = map;
  if (!view) {
    return "Standalone server";
  }
  const workers = nodesOf(map).filter(isOnlyWorker).length;
  return (
    <>
      {count(health?.activeMembers ?? 0, "member")}
      {workers > 0 && ` and ${count(workers, "worker")}`} · last change <RelativeTime time={view.commitTime} />
    </>
  );
}
