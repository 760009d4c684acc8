import { Anchor, Badge, Button } from "@mantine/core";
import { type Webhook, WebhookService } from "@v1/webhook_pb";
import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { type Columns, DataTable, RowAction, Subtext } from "../../ui/DataTable";
import { idOf } from "../../ui/format";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { useUrlParams } from "../../ui/urlParams";
import { Deliveries } from "./Deliveries";
import { OneTimeSecret } from "./OneTimeSecret";
import { WebhookDialogs, webhookName } from "./WebhookDialogs";

const { listWebhooks } = WebhookService.method;

const disabledReasons: Record<string, string> = {
  GONE: "the endpoint returned HTTP 410",
  FAILING: "no successful delivery for five days",
};

const columns: Columns<Webhook> = {
  Webhook: (hook) => (
    <>
      <Anchor component={Link} size="sm" fw={600} to={`/access/webhooks?webhook=${idOf(hook.name)}`}>
        {webhookName(hook)}
      </Anchor>
      <Subtext>{hook.url}</Subtext>
    </>
  ),
  Events: (hook) => (
    <>
      {hook.eventTypes.join(", ") || "all events"}
      <Subtext>in {hook.knowledgeBases.map(idOf).join(", ") || "all knowledge bases"}</Subtext>
    </>
  ),
  State: ({ disabled, disabledReason, failingSince }) => {
    if (disabled) {
      return (
        <>
          <Badge color="gray">disabled</Badge>
          <Subtext>{disabledReasons[disabledReason]}</Subtext>
        </>
      );
    }
    return failingSince ? (
      <>
        <Badge color="red">failing</Badge>
        <Subtext>
          started <RelativeTime time={failingSince} />
        </Subtext>
      </>
    ) : (
      <Badge>enabled</Badge>
    );
  },
};

export function Webhooks(): ReactNode {
  const list = useCallQuery(listWebhooks, {});
  const admin = useHasRole("admin");
  const [address] = useUrlParams();
  const { about, open } = useDialog();
  const [secret, setSecret] = useState("");
  const find = (id: string | null): Webhook | undefined => list.data?.webhooks.find(({ name }) => idOf(name) === id);
  const shown = find(address.get("webhook")) ?? list.data?.webhooks[0];
  const actions = (hook: Webhook): ReactNode =>
    Object.entries({ edit: "Edit", rotate: "Rotate secret", delete: "Delete" }).map(([dialog, verb]) => (
      <RowAction key={dialog} verb={verb} of={webhookName(hook)} onClick={() => open(dialog, idOf(hook.name))} />
    ));
  return (
    <>
      <Section
        title="Webhooks"
        about="Signed HTTP notifications when documents and knowledge bases change."
        actions={admin && <Button onClick={() => open("new")}>New webhook</Button>}
      >
        {secret && <OneTimeSecret label="Signing secret" text={secret} onDone={() => setSecret("")} />}
        <QueryResult of={list}>
          {({ webhooks }) => (
            <DataTable
              label="Webhooks"
              rows={webhooks}
              keyOf={({ name }) => name}
              columns={columns}
              actions={admin && actions}
            >
              <EmptyState title="No webhooks">
                Add a webhook to learn when a document is ready, without polling.
              </EmptyState>
            </DataTable>
          )}
        </QueryResult>
      </Section>
      {shown && <Deliveries key={shown.name} hook={shown} />}
      {admin && <WebhookDialogs hook={find(about)} onSecret={setSecret} />}
    </>
  );
}
