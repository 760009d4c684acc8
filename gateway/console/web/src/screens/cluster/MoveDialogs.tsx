import { NativeSelect, TextInput } from "@mantine/core";
import { ClusterService } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { useRead } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { typed, useAsked } from "../../ui/asked";
import { CallDialog } from "../../ui/CallDialog";
import { idOf, words } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Records } from "../../ui/Records";
import { type ClusterMap, getClusterMap, liveNodes, tenantRule } from "./map";

const { drainNode, relocateTenant, rebalance } = ClusterService.method;

export function MoveDialogs({ map }: { map: ClusterMap }): ReactNode {
  const { dialog, about } = useAsked();
  return (
    <>
      {dialog === "drain" && (
        <CallDialog
          title={`Drain ${about}?`}
          says="It gives its share to the others and leaves. It passes calls on until you stop it, and is a member again after a restart."
          action="Drain node"
          danger
          method={drainNode}
          outdates={getClusterMap}
          request={() => ({ name: about })}
        />
      )}
      {dialog === "home" && (
        <CallDialog
          title={`Send ${about} home?`}
          says="Its knowledge bases are spread over the nodes by their partitions again."
          action="Send home"
          method={relocateTenant}
          outdates={getClusterMap}
          request={() => ({ tenant: about })}
        />
      )}
      {dialog === "relocate" && <Relocate map={map} />}
      {dialog === "rebalance" && <Rebalance />}
    </>
  );
}

function Relocate({ map }: { map: ClusterMap }): ReactNode {
  const [address] = useAddress();
  const tenants = new Set(map.nodes.flatMap(({ activations }) => activations.map(({ tenant }) => idOf(tenant))));
  return (
    <CallDialog
      title="Relocate a tenant"
      says="All its knowledge bases go to one node, and stay until you send it home."
      action="Relocate"
      method={relocateTenant}
      outdates={getClusterMap}
      request={(form) => ({ tenant: typed(form, "tenant"), node: typed(form, "node") })}
    >
      <TextInput
        name="tenant"
        label="Tenant"
        list="tenants"
        required
        defaultValue={address.get("tenant") ?? ""}
        data-autofocus
        {...tenantRule}
      />
      <datalist id="tenants">
        {[...tenants].map((tenant) => (
          <option key={tenant} value={tenant} />
        ))}
      </datalist>
      <NativeSelect name="node" label="To node" required data={liveNodes(map)} />
    </CallDialog>
  );
}

function Rebalance(): ReactNode {
  const plan = useRead(rebalance, { dryRun: true }, { gcTime: 0 });
  return (
    <CallDialog
      title="Rebalance"
      says="Moves tenants off nodes that are overloaded or sick, and home when there is room."
      action="Move tenants"
      disabled={!plan.data?.moves.length}
      method={rebalance}
      outdates={getClusterMap}
      request={() => ({})}
    >
      <Loaded of={plan}>
        {({ moves }) => (
          <Records
            label="Moves"
            rows={moves}
            keyOf={({ tenant }) => tenant}
            columns={{
              Tenant: ({ tenant }) => idOf(tenant),
              Way: ({ from, to }) => `${idOf(from)} to ${idOf(to)}`,
              Why: ({ reason }) => words(reason),
            }}
          >
            <Empty title="Nothing would move now" />
          </Records>
        )}
      </Loaded>
    </CallDialog>
  );
}
