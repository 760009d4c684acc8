import { timestampFromMs, timestampMs } from "@bufbuild/protobuf/wkt";
import { Alert, Badge, Button, Checkbox, NativeSelect, TextInput } from "@mantine/core";
import { AccessService, type ApiKey } from "@v1/access_pb";
import { type ReactNode, useState } from "react";
import { useCaller, useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { type Columns, DataTable, Pager, RowAction, Subtext, usePageToken } from "../../ui/DataTable";
import { idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { Grants, grantFromForm, RoleField, RoleScopeFields } from "./grants";
import { OneTimeSecret } from "./OneTimeSecret";

const { listApiKeys, createApiKey, revokeApiKey } = AccessService.method;

const lifetimes = [
  ...[7, 30, 90, 365].map((days) => ({ value: String(days), label: `in ${days} days` })),
  { value: "0", label: "never" },
];

const nameOf = (key: ApiKey): string => key.displayName || idOf(key.name);

const columns: Columns<ApiKey> = {
  Key: (key) => (
    <>
      <b>{nameOf(key)}</b>
      <Subtext>{idOf(key.name)}</Subtext>
    </>
  ),
  Role: (key) => (
    <>
      <Grants grants={key.grants} />
      {key.publicKey && <Subtext>public key, for anyone</Subtext>}
      {key.createScopedTokens && <Subtext>can create scoped tokens</Subtext>}
      {key.actForMembers && <Subtext>{key.requireMember ? "acts only" : "can act"} for members</Subtext>}
      {key.callsPerMinute > 0 && <Subtext>{key.callsPerMinute} calls per minute</Subtext>}
    </>
  ),
  Created: (key) => (
    <>
      <RelativeTime time={key.createTime} />
      <Subtext>by {key.createdBy}</Subtext>
    </>
  ),
  "Last used": (key) => <RelativeTime time={key.lastUsedTime} />,
  Expires: ({ expireTime }) =>
    expireTime && timestampMs(expireTime) < Date.now() ? (
      <Badge color="red">expired</Badge>
    ) : (
      <RelativeTime time={expireTime} />
    ),
};

export function Keys(): ReactNode {
  const list = useCallQuery(listApiKeys, { pageToken: usePageToken() });
  const { dialog, about, open } = useDialog();
  const [secret, setSecret] = useState("");
  const chosen = list.data?.apiKeys.find(({ name }) => idOf(name) === about);
  return (
    <Section
      title="API keys"
      about="Credentials for applications. A key stays valid even if its creator loses their roles."
      actions={<Button onClick={() => open("new")}>New key</Button>}
    >
      {secret && <OneTimeSecret label="API key" text={secret} onDone={() => setSecret("")} />}
      <QueryResult of={list}>
        {({ apiKeys }) => (
          <DataTable
            label="API keys"
            rows={apiKeys}
            keyOf={(key) => key.name}
            columns={columns}
            actions={(key) => (
              <RowAction verb="Revoke" of={nameOf(key)} onClick={() => open("revoke", idOf(key.name))} />
            )}
          >
            <EmptyState title="No API keys">
              Create one key per application, so that you can revoke each separately.
            </EmptyState>
          </DataTable>
        )}
      </QueryResult>
      <Pager next={list.data?.nextPageToken} />
      {dialog === "new" && <NewKey onMade={setSecret} />}
      {dialog === "revoke" && chosen && <Revoke apiKey={chosen} />}
    </Section>
  );
}

function NewKey({ onMade }: { onMade(secret: string): void }): ReactNode {
  const isTenantAdmin = useHasRole("admin");
  const [role, setRole] = useState("");
  const [chosenDays, setChosenDays] = useState<string>();

  // If the key of an identity provider expired unnoticed, leavers would keep their access.
  const usualDays = role === "scim" ? "0" : "90";
  return (
    <CallDialog
      title="New API key"
      action="Create key"
      method={createApiKey}
      outdates={listApiKeys}
      onDone={({ secret }) => onMade(secret)}
      request={(form) => {
        const days = Number(form.get("days"));
        const expireTime = days ? timestampFromMs(Date.now() + days * 86_400_000) : undefined;
        return {
          displayName: fieldValue(form, "name"),
          grants: [grantFromForm(form)],
          expireTime,
          callsPerMinute: Number(form.get("rate")),
          createScopedTokens: form.has("delegate"),
          actForMembers: form.has("actForMembers") || form.has("requireMember"),
          requireMember: form.has("requireMember"),
        };
      }}
    >
      <TextInput
        name="name"
        label="Name"
        description="What the key is used for"
        required
        maxLength={200}
        data-autofocus
      />
      <RoleField withScim={isTenantAdmin} onChange={setRole}>
        <RoleScopeFields />
        <Checkbox name="delegate" label="Can create tokens for any end user" />
        <Checkbox
          name="actForMembers"
          label="Can search and ask on behalf of members"
          description="For a chat bot. A member's restricted documents also need “See all documents”."
        />
        <Checkbox
          name="requireMember"
          label="Acts only for members"
          description="For a chat front end. Each request must name a member, such as in the Granary-Member header."
        />
      </RoleField>
      <NativeSelect
        name="days"
        label="Expires"
        data={lifetimes}
        value={chosenDays ?? usualDays}
        onChange={({ target }) => setChosenDays(target.value)}
      />
      <TextInput name="rate" label="Calls per minute" type="number" min={1} max={1_000_000} placeholder="No limit" />
    </CallDialog>
  );
}

function Revoke({ apiKey }: { apiKey: ApiKey }): ReactNode {
  const own = useCaller()?.apiKey === apiKey.name;
  return (
    <CallDialog
      title={`Revoke ${nameOf(apiKey)}?`}
      says="Requests with this key are rejected within a second. This cannot be undone."
      action="Revoke key"
      danger
      method={revokeApiKey}
      request={() => ({ name: apiKey.name })}
      outdates={listApiKeys}
    >
      {own && <Alert color="yellow">You are signed in with this key, and will be signed out.</Alert>}
    </CallDialog>
  );
}
