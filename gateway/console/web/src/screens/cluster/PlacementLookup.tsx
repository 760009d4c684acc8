import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Button, Group, TextInput } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type Activation, ClusterService, type ClusterView, type MappedNode, type Placement } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { api, invalidate } from "../../api/calls";
import { type Columns, DataTable, Subtext } from "../../ui/DataTable";
import { count, idOf } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { UrlForm } from "../../ui/UrlForm";
import { useUrlParams } from "../../ui/urlParams";
import { tenantRule } from "./map";

const found = { name: "Found" };

/** Looks up where a tenant's knowledge bases are placed, including those that the map omits. */
export function PlacementLookup({ view }: { view?: ClusterView }): ReactNode {
  const [address, change] = useUrlParams();
  const tenant = address.get("tenant") ?? "";
  const kb = address.get("kb") ?? "";
  return (
    <Section title="Placement" about="Find the nodes that own a tenant's knowledge bases.">
      <UrlForm
        onSubmit={(form) => {
          void invalidate(found);
          change({ tenant: fieldValue(form, "tenant"), kb: fieldValue(form, "kb") });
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
      </UrlForm>
      {tenant && <PlacementResult tenant={tenant} kb={kb} view={view} />}
    </Section>
  );
}

const columns: Columns<Placement> = {
  Name: ({ tenant, knowledgeBase }) => <b>{idOf(knowledgeBase || tenant)}</b>,
  Owner: ({ node, overridden, tableNode }) => (
    <>
      {idOf(node)}
      {overridden && <Subtext>relocated; default node: {idOf(tableNode)}</Subtext>}
    </>
  ),
  Assigned: ({ sinceTime }) => <RelativeTime time={sinceTime} otherwise="unknown" />,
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
      .filter(isKnowledgeBase)
      .map(({ id }) => id)
      .join(", ") + (moreActivations ? " and more" : ""),
};

function isKnowledgeBase({ kind }: Activation): boolean {
  return kind === "kb";
}

/** A call that names a tenant is recorded in its audit log, so this fetches once per view instead of polling. */
function PlacementResult({ tenant, kb, view }: { tenant: string; kb: string; view?: ClusterView }): ReactNode {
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
    <QueryResult of={read}>
      {([{ nodes }, owner]) => (
        <>
          {owner?.placement && (
            <DataTable label="Owner" rows={[owner.placement]} keyOf={() => tenant} columns={columns} />
          )}
          <DataTable
            label="In memory"
            rows={nodes.filter(({ activations }) => activations.some(isKnowledgeBase))}
            keyOf={({ node }) => node?.id ?? ""}
            columns={inMemory}
          >
            <EmptyState title={`No knowledge base of ${tenant} is in memory`} />
          </DataTable>
          <Subtext>
            Last updated <RelativeTime time={timestampFromMs(read.dataUpdatedAt || Date.now())} />.
          </Subtext>
        </>
      )}
    </QueryResult>
  );
}
