import { Button, Group, TextInput } from "@mantine/core";
import { ClusterService, type ClusterView, type Placement } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { useRead } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { typed } from "../../ui/asked";
import { count, idOf } from "../../ui/format";
import { Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Records } from "../../ui/Records";
import { When } from "../../ui/When";
import { tenantRule } from "./map";

/** Narrows the map to a tenant, and in a cluster tells the owner of what is not in memory, too. */
export function Lookup({ view }: { view?: ClusterView }): ReactNode {
  const [address, change] = useAddress();
  const tenant = address.get("tenant") ?? "";
  const kb = address.get("kb") ?? "";
  return (
    <Section title="Find" about={tenant ? `The map shows ${tenant} only.` : "Narrow the map down to one tenant."}>
      <form action={(form) => change({ tenant: typed(form, "tenant"), kb: typed(form, "kb") })}>
        <Group align="end" gap="xs">
          <TextInput name="tenant" label="Tenant" required defaultValue={tenant} {...tenantRule} />
          {view && <TextInput name="kb" label="Knowledge base" maxLength={63} defaultValue={kb} />}
          <Button type="submit" variant="default">
            Find
          </Button>
          {tenant && (
            <Button variant="default" onClick={() => change({ tenant: "", kb: "" })}>
              Show all
            </Button>
          )}
        </Group>
      </form>
      {view && tenant && <Owner tenant={tenant} knowledgeBase={kb} />}
    </Section>
  );
}

const columns: Columns<Placement> = {
  What: ({ tenant, knowledgeBase }) => <b>{idOf(knowledgeBase || tenant)}</b>,
  Owner: ({ node, overridden, tableNode }) => (
    <>
      {idOf(node)}
      {overridden && <Aside>relocated; its home is {idOf(tableNode)}</Aside>}
    </>
  ),
  "Taken over": ({ sinceTime }) => <When time={sinceTime} otherwise="unknown" />,
  Partition: ({ partition }) => count(partition),
  State: ({ active, epoch }) => {
    if (active === undefined) {
      return "its owner does not answer";
    }
    if (active) {
      return "in memory";
    }
    return epoch ? "loaded by the next call" : "never used";
  },
};

function Owner(grain: { tenant: string; knowledgeBase: string }): ReactNode {
  const read = useRead(ClusterService.method.getPlacement, grain, {
    refetchInterval: ({ state }) => state.data !== undefined && 2000,
  });
  return (
    <Loaded of={read}>
      {({ placement }) =>
        placement && <Records label="Owner" rows={[placement]} keyOf={({ tenant }) => tenant} columns={columns} />
      }
    </Loaded>
  );
}
