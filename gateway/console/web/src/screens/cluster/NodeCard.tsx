import { Badge, Group, Paper, Progress, Text, Title } from "@mantine/core";
import { type Activation, type MappedNode, type Node, NodeState } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { useAddress } from "../../ui/address";
import { useAsked } from "../../ui/asked";
import { count, idOf, took, words } from "../../ui/format";
import { Aside, RowAction } from "../../ui/Records";
import { When } from "../../ui/When";
import { Figures } from "./Figures";

const stateColours: Record<string, string> = { live: "teal", joining: "blue", draining: "yellow", dead: "red" };

interface Props {
  node: Node;
  work: MappedNode;
  colour: string;
  /** Of all partitions, 0 to 1. */
  share: number;
  mayDrain: boolean;
}

export function NodeCard({ node, work, colour, share, mayDrain }: Props): ReactNode {
  const { open } = useAsked();
  const name = idOf(node.name);
  const state = node.state === NodeState.ABSENT ? "no member" : words(NodeState[node.state]);
  const load = Math.round(100 * node.load);
  const figures = {
    Share: `${Math.round(100 * share)} %`,
    Load: node.startTime ? `${load} %` : "unknown",
    "In memory": count(node.activations),
    Queued: count(work.queueLength),
  };
  return (
    <Paper component="article" aria-label={name} p="md" className="node" style={{ "--node": colour }}>
      <div>
        <Group gap="xs" mih={30}>
          <Title order={3} className="written">
            {name}
          </Title>
          <Badge color={stateColours[state] ?? "gray"} mr="auto">
            {state}
          </Badge>
          {mayDrain && node.state === NodeState.LIVE && (
            <RowAction verb="Drain" of={name} onClick={() => open("drain", name)} />
          )}
        </Group>
        <Aside>
          {[node.apiAddress, node.zone, node.roles.join(", "), node.self && "shows this page"]
            .filter(Boolean)
            .join(" · ")}
        </Aside>
        {node.startTime && (
          <Aside>
            Version {node.version}, started <When time={node.startTime} />
          </Aside>
        )}
      </div>
      <Figures figures={figures} />
      <Progress
        size="sm"
        aria-label={`Load of ${name}`}
        value={node.startTime ? Math.min(100, load) : 0}
        color={load > 80 ? "var(--mantine-color-red-text)" : colour}
      />
      {node.problems.map((problem) => (
        <Text key={problem} size="sm" c="red">
          {problem}
        </Text>
      ))}
      <Grains grains={work.activations} />
      {work.moreActivations && <Aside>These are the first {work.activations.length}. Find others below.</Aside>}
      {node.pendingHandovers > 0 && <Aside>Handing over {count(node.pendingHandovers)}</Aside>}
    </Paper>
  );
}

function Grains({ grains }: { grains: Activation[] }): ReactNode {
  const [address, change] = useAddress();
  if (grains.length === 0) {
    return <Aside>Nothing {address.has("tenant") && "of this tenant "}in memory</Aside>;
  }
  return (
    <Group gap={6}>
      {grains.map((grain) => {
        const tenant = idOf(grain.tenant);
        const kb = grain.kind === "kb" ? grain.id : "";
        const name = kb ? `${tenant}/${kb}` : `tenant ${tenant}`;
        const chosen = address.get("tenant") === tenant && (address.get("kb") ?? "") === kb;
        return (
          <button
            key={name}
            type="button"
            className="grain"
            data-grain={name}
            data-leaving={grain.stopping}
            aria-pressed={chosen}
            title={`${count(grain.served, "call")} served, ${grain.queued} waiting, idle for ${took(grain.idle)}`}
            onClick={() => change(chosen ? { tenant: "", kb: "" } : { tenant, kb })}
          >
            {name}
          </button>
        );
      })}
    </Group>
  );
}
