import { Checkbox, Fieldset, NativeSelect, Stack, TextInput } from "@mantine/core";
import { type Webhook, WebhookService } from "@v1/webhook_pb";
import type { ReactNode } from "react";
import { CallDialog } from "../../ui/CallDialog";
import { idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { useUrlParams } from "../../ui/urlParams";

const { listWebhooks, createWebhook, updateWebhook, deleteWebhook, rotateWebhookSecret } = WebhookService.method;

const eventTypes = [
  ...["added", "ready", "failed", "cancelled", "updated", "deleted"].map((what) => `document.${what}`),
  ...["created", "updated", "deleted"].map((what) => `knowledge_base.${what}`),
];

const overlaps = [
  { value: "86400", label: "in a day" },
  { value: "604800", label: "in a week" },
  { value: "0", label: "immediately" },
];

export function webhookName(hook: Webhook): string {
  return hook.displayName || idOf(hook.name);
}

export function WebhookDialogs({ hook, onSecret }: { hook?: Webhook; onSecret(secret: string): void }): ReactNode {
  const { dialog } = useDialog();
  const [, change] = useUrlParams();
  return (
    <>
      {dialog === "new" && (
        <CallDialog
          title="New webhook"
          action="Create webhook"
          method={createWebhook}
          outdates={listWebhooks}
          request={(form) => ({ webhook: webhookIn(form) })}
          onDone={({ webhook, secret }) => {
            onSecret(secret);
            change({ webhook: webhook && idOf(webhook.name) }, { replace: true });
          }}
        >
          <Fields />
        </CallDialog>
      )}
      {dialog === "edit" && hook && <Edit hook={hook} />}
      {dialog === "rotate" && hook && (
        <CallDialog
          title={`Rotate the secret of ${webhookName(hook)}`}
          says="Deliveries are signed with both secrets until the previous one expires."
          action="Rotate secret"
          method={rotateWebhookSecret}
          outdates={listWebhooks}
          onDone={({ secret }) => onSecret(secret)}
          request={(form) => ({ name: hook.name, keepFormer: { seconds: BigInt(fieldValue(form, "keep")) } })}
        >
          <NativeSelect name="keep" label="Previous secret expires" data={overlaps} />
        </CallDialog>
      )}
      {dialog === "delete" && hook && (
        <CallDialog
          title={`Delete ${webhookName(hook)}?`}
          says="Pending deliveries are discarded. This cannot be undone."
          action="Delete webhook"
          danger
          method={deleteWebhook}
          outdates={listWebhooks}
          request={() => ({ name: hook.name })}
        />
      )}
    </>
  );
}

function Edit({ hook }: { hook: Webhook }): ReactNode {
  return (
    <CallDialog
      title={`Edit ${webhookName(hook)}`}
      action="Save"
      method={updateWebhook}
      outdates={listWebhooks}
      request={(form) => ({
        webhook: { ...webhookIn(form), name: hook.name, disabled: form.has("off") },
        updateMask: { paths: ["url", "display_name", "event_types", "knowledge_bases", "disabled"] },
      })}
    >
      <Fields hook={hook} />
      <Checkbox name="off" label="Disabled" defaultChecked={hook.disabled} />
    </CallDialog>
  );
}

function Fields({ hook }: { hook?: Webhook }): ReactNode {
  const heard = hook?.eventTypes ?? [];
  return (
    <>
      <TextInput
        name="url"
        type="url"
        label="Endpoint URL"
        placeholder="https://example.com/hooks"
        required
        maxLength={2048}
        defaultValue={hook?.url}
        data-autofocus
      />
      <TextInput name="name" label="Name" maxLength={200} defaultValue={hook?.displayName} />
      <TextInput
        name="kbs"
        label="Knowledge bases"
        description="Comma-separated IDs. Leave empty for all."
        defaultValue={hook?.knowledgeBases.map(idOf).join(", ")}
      />
      <Fieldset legend="Events (all if none is selected)">
        <Stack gap={8}>
          {[...new Set([...eventTypes, ...heard])].map((type) => (
            <Checkbox key={type} name="event" value={type} label={type} defaultChecked={heard.includes(type)} />
          ))}
        </Stack>
      </Fieldset>
    </>
  );
}

function webhookIn(form: FormData): Pick<Webhook, "url" | "displayName" | "eventTypes" | "knowledgeBases"> {
  return {
    url: fieldValue(form, "url"),
    displayName: fieldValue(form, "name"),
    eventTypes: form.getAll("event").map(String),
    knowledgeBases: fieldValue(form, "kbs").match(/[^\s,]+/g) ?? [],
  };
}
