import { Badge, Button, NativeSelect, TextInput } from "@mantine/core";
import { TenantAdminService } from "@v1/tenant_admin_pb";
import { type Tenant, TenantState } from "@v1/tenant_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { type Columns, DataTable, Pager, RowAction, Subtext, usePageToken } from "../../ui/DataTable";
import { formatEnum, idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, ErrorAlert, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { OneTimeSecret } from "../access/OneTimeSecret";
import { tenantRule } from "./map";

const { listTenants, createTenant, updateTenant, suspendTenant, resumeTenant, deleteTenant, undeleteTenant } =
  TenantAdminService.method;

const tiers = ["starter", "professional", "enterprise", "unlimited"];

const columns: Columns<Tenant> = {
  Tenant: ({ name, displayName }) => (
    <>
      <b>{idOf(name)}</b>
      <Subtext>{displayName}</Subtext>
    </>
  ),
  Tier: ({ tier }) => tier,
  State: ({ state, suspendReason, purgeTime }) => (
    <>
      <Badge color={state === TenantState.ACTIVE ? "teal" : state === TenantState.SUSPENDED ? "yellow" : "red"}>
        {formatEnum(TenantState[state])}
      </Badge>
      <Subtext>
        {purgeTime ? (
          <>
            Erased <RelativeTime time={purgeTime} />
          </>
        ) : (
          suspendReason
        )}
      </Subtext>
    </>
  ),
};

export function Tenants(): ReactNode {
  const list = useCallQuery(listTenants, { pageToken: usePageToken() });
  const { dialog, about, open } = useDialog();
  const [secret, setSecret] = useState("");
  const resume = useCallMutation(resumeTenant, listTenants);
  const undelete = useCallMutation(undeleteTenant, listTenants);
  const chosen = list.data?.tenants.find(({ name }) => idOf(name) === about);
  function actions({ name, state }: Tenant): ReactNode {
    const action = (verb: string, onClick = () => open(verb.toLowerCase(), idOf(name))): ReactNode => (
      <RowAction verb={verb} of={idOf(name)} onClick={onClick} />
    );
    if (state === TenantState.DELETED || state === TenantState.PURGING) {
      return state === TenantState.DELETED && action("Restore", () => undelete.mutate({ name }));
    }
    return (
      <>
        {action("Edit")}
        {state === TenantState.ACTIVE ? action("Suspend") : action("Resume", () => resume.mutate({ name }))}
        {action("Delete")}
      </>
    );
  }
  return (
    <Section
      title="Tenants"
      about="Each tenant has its own data, keys and quotas."
      actions={<Button onClick={() => open("new")}>New tenant</Button>}
    >
      {secret && <OneTimeSecret label="Admin API key" text={secret} onDone={() => setSecret("")} />}
      <ErrorAlert error={resume.error ?? undelete.error} />
      <QueryResult of={list}>
        {({ tenants }) => (
          <DataTable label="Tenants" rows={tenants} keyOf={({ name }) => name} columns={columns} actions={actions}>
            <EmptyState title="No tenants" />
          </DataTable>
        )}
      </QueryResult>
      <Pager next={list.data?.nextPageToken} />
      {dialog === "new" && <NewTenant onMade={setSecret} />}
      {dialog === "edit" && chosen && <Edit tenant={chosen} />}
      {dialog === "suspend" && <Suspend id={about} />}
      {dialog === "delete" && <Delete id={about} />}
    </Section>
  );
}

function NewTenant({ onMade }: { onMade(secret: string): void }): ReactNode {
  return (
    <CallDialog
      title="New tenant"
      says="The tenant gets its first API key, with the admin role."
      action="Create tenant"
      method={createTenant}
      outdates={listTenants}
      onDone={({ adminKeySecret }) => onMade(adminKeySecret)}
      request={(form) => ({
        tenantId: fieldValue(form, "id"),
        displayName: fieldValue(form, "name"),
        tier: fieldValue(form, "tier"),
        createAdminKey: true,
      })}
    >
      <TextInput
        name="id"
        label="ID"
        description="Lowercase letters, digits and hyphens"
        required
        data-autofocus
        {...tenantRule}
      />
      <TextInput name="name" label="Name" maxLength={200} />
      <NativeSelect name="tier" label="Tier" data={[{ value: "", label: "The server's default" }, ...tiers]} />
    </CallDialog>
  );
}

function Edit({ tenant: { name, displayName, tier, etag } }: { tenant: Tenant }): ReactNode {
  return (
    <CallDialog
      title={`Edit ${idOf(name)}`}
      action="Save"
      method={updateTenant}
      outdates={listTenants}
      request={(form) => ({ name, etag, displayName: fieldValue(form, "name"), tier: fieldValue(form, "tier") })}
    >
      <TextInput name="name" label="Name" maxLength={200} defaultValue={displayName} data-autofocus />
      <NativeSelect name="tier" label="Tier" data={tiers} defaultValue={tier} />
    </CallDialog>
  );
}

function Suspend({ id }: { id: string }): ReactNode {
  return (
    <CallDialog
      title={`Suspend ${id}?`}
      says="Its requests fail and its processing pauses. All data is kept."
      action="Suspend"
      danger
      method={suspendTenant}
      outdates={listTenants}
      request={(form) => ({ name: id, reason: fieldValue(form, "reason") })}
    >
      <TextInput name="reason" label="Reason" description="Only operators see it" maxLength={500} data-autofocus />
    </CallDialog>
  );
}

function Delete({ id }: { id: string }): ReactNode {
  const [confirmed, setConfirmed] = useState("");
  return (
    <CallDialog
      title={`Delete ${id}?`}
      says="Its requests fail immediately. You can restore it for 30 days; then all its data is erased."
      action="Delete"
      danger
      disabled={confirmed !== id}
      method={deleteTenant}
      outdates={listTenants}
      request={() => ({ name: id })}
    >
      <TextInput
        label={`Type ${id} to confirm`}
        data-autofocus
        onChange={(event) => setConfirmed(event.target.value)}
      />
    </CallDialog>
  );
}
