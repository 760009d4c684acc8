import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Alert, Badge, Button, NativeSelect, TextInput } from "@mantine/core";
import { type Webhook, type WebhookDelivery, WebhookDeliveryState, WebhookService } from "@v1/webhook_pb";
import { type ReactNode, useState } from "react";
import { useHasRole } from "../../api/caller";
import { invalidate, useCallMutation, useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { type Columns, DataTable, RowAction, Subtext } from "../../ui/DataTable";
import { count, formatDuration, formatEnum, idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, ErrorAlert, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { useUrlParams } from "../../ui/urlParams";
import { latestTime, localTime } from "./times";
import { webhookName } from "./WebhookDialogs";

const { listWebhooks, listWebhookDeliveries, testWebhook, resendWebhookDeliveries } = WebhookService.method;

const colours: Record<string, string> = { delivered: "teal", retrying: "yellow", failed: "red" };
const states = [{ value: "", label: "all states" }, ...Object.keys(colours)];

const stateOf = ({ state }: WebhookDelivery): string => formatEnum(WebhookDeliveryState[state]);
const describeResponse = (sent: WebhookDelivery): string =>
  sent.statusCode ? `HTTP ${sent.statusCode}` : sent.errorMessage || formatEnum(sent.errorReason);

const columns: Columns<WebhookDelivery> = {
  Event: (sent) => (
    <>
      <b>{sent.eventType}</b>
      <Subtext>{sent.subject}</Subtext>
    </>
  ),
  State: (sent) => <Badge color={colours[stateOf(sent)]}>{stateOf(sent)}</Badge>,
  Response: (sent) => (
    <>
      {describeResponse(sent)}
      <Subtext>after {formatDuration(sent.lastAttemptDuration)}</Subtext>
    </>
  ),
  "Last attempt": (sent) => (
    <>
      <RelativeTime time={sent.lastAttemptTime} />
      <Subtext>{count(sent.attempts, "attempt")}</Subtext>
    </>
  ),
};

export function Deliveries({ hook }: { hook: Webhook }): ReactNode {
  const [address, change] = useUrlParams();
  const { dialog, open } = useDialog();
  const admin = useHasRole("admin");
  const [resent, setResent] = useState(0);
  const test = useCallMutation(testWebhook, listWebhookDeliveries);
  const tested = test.data?.delivery;
  const state = address.get("state") ?? "";
  return (
    <Section
      title={`Deliveries to ${webhookName(hook)}`}
      about="The last 100 deliveries, newest first."
      actions={
        <>
          <NativeSelect
            aria-label="State"
            data={states}
            value={state}
            onChange={({ target }) => change({ state: target.value })}
          />
          <Button variant="default" onClick={() => invalidate(listWebhookDeliveries, listWebhooks)}>
            Refresh
          </Button>
          {admin && !hook.disabled && (
            <Button variant="default" onClick={() => open("resend")}>
              Replay events
            </Button>
          )}
          {admin && (
            <Button variant="default" loading={test.isPending} onClick={() => test.mutate({ name: hook.name })}>
              Send test event
            </Button>
          )}
        </>
      }
    >
      <ErrorAlert error={test.error} />
      {tested && (
        <Alert color={colours[stateOf(tested)]}>
          Test {stateOf(tested)}: {describeResponse(tested)}
        </Alert>
      )}
      <DeliveryTable hook={hook} state={state} resent={resent} onResent={() => setResent(Date.now())} />
      {admin && dialog === "resend" && <CatchUp hook={hook} onDone={() => setResent(Date.now())} />}
    </Section>
  );
}

interface DeliveryTableProps {
  hook: Webhook;
  state: string;
  /** The time of the last resend. */
  resent: number;
  onResent(): void;
}

function DeliveryTable({ hook, state, resent, onResent }: DeliveryTableProps): ReactNode {
  // Each request counts against the tenant's API call limit, so poll only briefly after a resend.
  const list = useCallQuery(
    listWebhookDeliveries,
    { parent: hook.name },
    { refetchInterval: () => Date.now() - resent < 20_000 && 2500 },
  );
  const resend = useCallMutation(resendWebhookDeliveries, listWebhookDeliveries);
  const mayResend = useHasRole("admin") && !hook.disabled;
  const again = (sent: WebhookDelivery): ReactNode => (
    <RowAction
      verb="Resend"
      of={`${sent.eventType} of ${idOf(sent.subject)}`}
      onClick={() =>
        resend.mutate({ name: hook.name, what: { case: "delivery", value: idOf(sent.name) } }, { onSuccess: onResent })
      }
    />
  );
  return (
    <>
      <ErrorAlert error={resend.error} />
      <QueryResult of={list}>
        {({ deliveries }) => (
          <DataTable
            label="Deliveries"
            rows={deliveries.filter((sent) => !state || stateOf(sent) === state)}
            keyOf={({ name }) => name}
            columns={columns}
            actions={mayResend && again}
          >
            <EmptyState title={state ? "No deliveries in this state" : "No deliveries yet"} />
          </DataTable>
        )}
      </QueryResult>
    </>
  );
}

function CatchUp({ hook, onDone }: { hook: Webhook; onDone(): void }): ReactNode {
  return (
    <CallDialog
      title="Replay events"
      says="Resends all events since the given time, with their original IDs."
      action="Resend all"
      method={resendWebhookDeliveries}
      outdates={listWebhookDeliveries}
      onDone={onDone}
      request={(form) => ({
        name: hook.name,
        what: { case: "since" as const, value: timestampFromMs(Date.parse(fieldValue(form, "since"))) },
      })}
    >
      <TextInput
        name="since"
        label="Since"
        type="datetime-local"
        required
        max={latestTime}
        defaultValue={localTime(Date.now() - 86_400_000)}
      />
    </CallDialog>
  );
}
