import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Button, Group, TextInput } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type Activation, ClusterService, type ClusterView, type MappedNode, type Placement } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { api, readAgain } from "../../api/calls";
import { AddressForm } from "../../ui/AddressForm";
import { useAddress } from "../../ui/address";
import { typed } from "../../ui/asked";
import { count, idOf } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Records } from "../../ui/Records";
import { When } from "../../ui/When";
import { tenantRule } from "./map";

const found = { name: "Found" };

/** Looks up where a tenant's knowledge bases are placed, including those that the map omits. */
export function Lookup({ view }: { view?: ClusterView }): ReactNode {
  const [address, change] = useAddress();
  const tenant = address.get("tenant") ?? "";
  const kb = address.get("kb") ?? "";
  return (
    <Section title="Placement" about="Find the nodes that own a tenant's knowledge bases.">
      <AddressForm
        onSubmit={(form) => {
          void readAgain(found);
          change({ tenant: typed(form, "tenant"), kb: typed(form, "kb") });
        }}
      >
        <Group align="end" gap="xs">
          <TextInput name="tenant" label="Tenant" required defaultValue={tenant} {...tenantRule} />
          {view && <TextInput name="kb" label="Knowledge base" maxLength={63} defaultValue={kb} />}
          <Button type="submit" variant="default">
            Find
          </Button>
          {tenant && (
            <Button variant="default" onClick={() => change({ tenant: "", kb: "" })}>
              Clear
            </Button>
          )}
        </Group>
      </AddressForm>
      {tenant && <Found tenant={tenant} kb={kb} view={view} />}
    </Section>
  );
}

const columns: Columns<Placement> = {
  Name: ({ tenant, knowledgeBase }) => <b>{idOf(knowledgeBase || tenant)}</b>,
  Owner: ({ node, overridden, tableNode }) => (
    <>
      {idOf(node)}
      {overridden && <Aside>relocated; default node: {idOf(tableNode)}</Aside>}
    </>
  ),
  Assigned: ({ sinceTime }) => <When time={sinceTime} otherwise="unknown" />,
  Partition: ({ partition }) => count(partition),
  State: ({ active, epoch }) => {
    if (active === undefined) {
      return "owner unreachable";
    }
    if (active) {
      return "in memory";
    }
    return epoch ? "loads on the next call" : "never used";
  },
};

const inMemory: Columns<MappedNode> = {
  Node: ({ node }) => <b>{idOf(node?.name ?? "")}</b>,
  "In memory": ({ activations, moreActivations }) =>
    activations
      .filter(isBase)
      .map(({ id }) => id)
      .join(", ") + (moreActivations ? " and more" : ""),
};

function isBase({ kind }: Activation): boolean {
  return kind === "kb";
}

/** A call that names a tenant is recorded in its audit log, so this fetches once per view instead of polling. */
function Found({ tenant, kb, view }: { tenant: string; kb: string; view?: ClusterView }): ReactNode {
  const read = useQuery({
    queryKey: [found.name, tenant, kb, String(view?.version)],
    queryFn: ({ signal }) =>
      Promise.all([
        api(ClusterService).getClusterMap({ tenant }, { signal }),
        view && api(ClusterService).getPlacement({ tenant, knowledgeBase: kb }, { signal }),
      ]),
    placeholderData: keepPreviousData,
  });
  return (
    <Loaded of={read}>
      {([{ nodes }, owner]) => (
        <>
          {owner?.placement && (
            <Records label="Owner" rows={[owner.placement]} keyOf={() => tenant} columns={columns} />
          )}
          <Records
            label="In memory"
            rows={nodes.filter(({ activations }) => activations.some(isBase))}
            keyOf={({ node }) => node?.id ?? ""}
            columns={inMemory}
          >
            <Empty title={`No knowledge base of ${tenant} is in memory`} />
          </Records>
          <Aside>
            Last updated <When time={timestampFromMs(read.dataUpdatedAt || Date.now())} />.
          </Aside>
        </>
      )}
    </Loaded>
  );
}
