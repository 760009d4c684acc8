import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Alert, Badge, Button, NativeSelect, TextInput } from "@mantine/core";
import { type Webhook, type WebhookDelivery, WebhookDeliveryState, WebhookService } from "@v1/webhook_pb";
import { type ReactNode, useState } from "react";
import { useMay } from "../../api/caller";
import { readAgain, useChange, useRead } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { typed, useAsked } from "../../ui/asked";
import { CallDialog } from "../../ui/CallDialog";
import { count, idOf, took, words } from "../../ui/format";
import { Empty, Loaded, Problem } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Records, RowAction } from "../../ui/Records";
import { When } from "../../ui/When";
import { latestTime, localTime } from "./times";
import { webhookName } from "./WebhookDialogs";

const { listWebhooks, listWebhookDeliveries, testWebhook, resendWebhookDeliveries } = WebhookService.method;

const colours: Record<string, string> = { delivered: "teal", retrying: "yellow", failed: "red" };
const states = [{ value: "", label: "all states" }, ...Object.keys(colours)];

const stateOf = ({ state }: WebhookDelivery): string => words(WebhookDeliveryState[state]);
const answerTo = (sent: WebhookDelivery): string =>
  sent.statusCode ? `HTTP ${sent.statusCode}` : sent.errorMessage || words(sent.errorReason);

const columns: Columns<WebhookDelivery> = {
  Event: (sent) => (
    <>
      <b>{sent.eventType}</b>
      <Aside>{sent.subject}</Aside>
    </>
  ),
  State: (sent) => <Badge color={colours[stateOf(sent)]}>{stateOf(sent)}</Badge>,
  Response: (sent) => (
    <>
      {answerTo(sent)}
      <Aside>after {took(sent.lastAttemptDuration)}</Aside>
    </>
  ),
  "Last attempt": (sent) => (
    <>
      <When time={sent.lastAttemptTime} />
      <Aside>{count(sent.attempts, "attempt")}</Aside>
    </>
  ),
};

export function Deliveries({ hook }: { hook: Webhook }): ReactNode {
  const [address, change] = useAddress();
  const { dialog, open } = useAsked();
  const admin = useMay("admin");
  const [resent, setResent] = useState(0);
  const test = useChange(testWebhook, listWebhookDeliveries);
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
          <Button variant="default" onClick={() => readAgain(listWebhookDeliveries, listWebhooks)}>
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
      <Problem error={test.error} />
      {tested && (
        <Alert color={colours[stateOf(tested)]}>
          Test {stateOf(tested)}: {answerTo(tested)}
        </Alert>
      )}
      <Sent hook={hook} state={state} resent={resent} onResent={() => setResent(Date.now())} />
      {admin && dialog === "resend" && <CatchUp hook={hook} onDone={() => setResent(Date.now())} />}
    </Section>
  );
}

interface SentProps {
  hook: Webhook;
  state: string;
  /** The time of the last resend. */
  resent: number;
  onResent(): void;
}

function Sent({ hook, state, resent, onResent }: SentProps): ReactNode {
  // Each request counts against the tenant's API call limit, so poll only briefly after a resend.
  const list = useRead(
    listWebhookDeliveries,
    { parent: hook.name },
    { refetchInterval: () => Date.now() - resent < 20_000 && 2500 },
  );
  const resend = useChange(resendWebhookDeliveries, listWebhookDeliveries);
  const mayResend = useMay("admin") && !hook.disabled;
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
      <Problem error={resend.error} />
      <Loaded of={list}>
        {({ deliveries }) => (
          <Records
            label="Deliveries"
            rows={deliveries.filter((sent) => !state || stateOf(sent) === state)}
            keyOf={({ name }) => name}
            columns={columns}
            actions={mayResend && again}
          >
            <Empty title={state ? "No deliveries in this state" : "No deliveries yet"} />
          </Records>
        )}
      </Loaded>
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
        what: { case: "since" as const, value: timestampFromMs(Date.parse(typed(form, "since"))) },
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
