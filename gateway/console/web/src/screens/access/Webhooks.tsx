import { Anchor, Badge, Button } from "@mantine/core";
import { type Webhook, WebhookService } from "@v1/webhook_pb";
import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { useMay } from "../../api/caller";
import { useRead } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { useAsked } from "../../ui/asked";
import { idOf } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Records, RowAction } from "../../ui/Records";
import { When } from "../../ui/When";
import { Deliveries } from "./Deliveries";
import { Secret } from "./Secret";
import { WebhookDialogs, webhookName } from "./WebhookDialogs";

const { listWebhooks } = WebhookService.method;

const whyOff: Record<string, string> = {
  GONE: "the endpoint returned HTTP 410",
  FAILING: "no successful delivery for five days",
};

const columns: Columns<Webhook> = {
  Webhook: (hook) => (
    <>
      <Anchor component={Link} size="sm" fw={600} to={`/access/webhooks?webhook=${idOf(hook.name)}`}>
        {webhookName(hook)}
      </Anchor>
      <Aside>{hook.url}</Aside>
    </>
  ),
  Events: (hook) => (
    <>
      {hook.eventTypes.join(", ") || "all events"}
      <Aside>in {hook.knowledgeBases.map(idOf).join(", ") || "all knowledge bases"}</Aside>
    </>
  ),
  State: ({ disabled, disabledReason, failingSince }) => {
    if (disabled) {
      return (
        <>
          <Badge color="gray">disabled</Badge>
          <Aside>{whyOff[disabledReason]}</Aside>
        </>
      );
    }
    return failingSince ? (
      <>
        <Badge color="red">failing</Badge>
        <Aside>
          started <When time={failingSince} />
        </Aside>
      </>
    ) : (
      <Badge>enabled</Badge>
    );
  },
};

export function Webhooks(): ReactNode {
  const list = useRead(listWebhooks, {});
  const admin = useMay("admin");
  const [address] = useAddress();
  const { about, open } = useAsked();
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
        {secret && <Secret label="Signing secret" text={secret} onDone={() => setSecret("")} />}
        <Loaded of={list}>
          {({ webhooks }) => (
            <Records
              label="Webhooks"
              rows={webhooks}
              keyOf={({ name }) => name}
              columns={columns}
              actions={admin && actions}
            >
              <Empty title="No webhooks">Add a webhook to learn when a document is ready, without polling.</Empty>
            </Records>
          )}
        </Loaded>
      </Section>
      {shown && <Deliveries key={shown.name} hook={shown} />}
      {admin && <WebhookDialogs hook={find(about)} onSecret={setSecret} />}
    </>
  );
}
