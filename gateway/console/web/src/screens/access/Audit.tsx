import { create } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { Badge, Button, Group, TextInput } from "@mantine/core";
import { type AuditEvent, type AuditFilter, AuditFilterSchema, AuditService } from "@v1/audit_pb";
import { type ReactNode, useEffect } from "react";
import { readAgain, useRead } from "../../api/calls";
import { AddressForm } from "../../ui/AddressForm";
import { useAddress } from "../../ui/address";
import { typed } from "../../ui/asked";
import { took, words } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { Aside, type Columns, Pager, Records, usePageToken } from "../../ui/Records";
import { Proof } from "./Proof";
import { latestTime, localTime, timestampOf } from "./times";

const clock = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
const apiPackage = "granary.v1.";

const columns: Columns<AuditEvent> = {
  Time: ({ time, duration }) => (
    <>
      {time && clock.format(timestampMs(time))}
      <Aside>took {took(duration)}</Aside>
    </>
  ),
  Caller: (event) => (
    <>
      {event.principal || "unauthenticated"}
      <Aside>
        {words(event.credential)} {event.keyId} from {event.remoteAddress}
      </Aside>
    </>
  ),
  Method: (event) => (
    <>
      {event.method.replace(apiPackage, "")} {event.phase && `(${event.phase})`}
      <Aside>{event.resource}</Aside>
    </>
  ),
  Result: ({ code, reason, requestId }) => (
    <>
      {code && <Badge color={["ok", "not_modified"].includes(code) ? "teal" : "red"}>{words(reason || code)}</Badge>}
      <Aside>{requestId}</Aside>
    </>
  ),
};

export function Audit(): ReactNode {
  const [address, change] = useAddress();
  const ranged = address.has("from");
  // Pin the time range in the URL, so that the same URL shows the same pages later.
  useEffect(() => {
    if (!ranged) {
      change({ from: new Date(Date.now() - 3_600_000).toISOString() }, { replace: true });
    }
  }, [ranged, change]);
  return (
    <>
      <Proof />
      {ranged && <Calls />}
    </>
  );
}

function Calls(): ReactNode {
  const [address] = useAddress();
  const method = address.get("method") ?? "";
  const filter = create(AuditFilterSchema, {
    from: timestampOf(address.get("from")),
    to: timestampOf(address.get("to")),
    newestFirst: true,
    principal: address.get("who") ?? "",
    method: /^\w+Service\//.test(method) ? apiPackage + method : method,
  });
  const list = useRead(AuditService.method.listAuditEvents, { filter, pageToken: usePageToken() });
  return (
    <Section title="API calls" about="Newest first. New calls appear after a few seconds.">
      <Filter filter={filter} seen={list.data?.events ?? []} />
      <Loaded of={list}>
        {({ events }) => (
          <Records
            label="API calls"
            rows={events}
            keyOf={(event) => `${event.stream}/${event.sequence}`}
            columns={columns}
          >
            <Empty title="No matching calls">Widen the time range or clear a filter.</Empty>
          </Records>
        )}
      </Loaded>
      <Pager next={list.data?.nextPageToken} />
    </Section>
  );
}

function Filter({ filter, seen }: { filter: AuditFilter; seen: AuditEvent[] }): ReactNode {
  const [, change] = useAddress();
  const methods = new Set(seen.map(({ method }) => method.replace(apiPackage, "")));
  const [from, to] = [filter.from, filter.to].map((time) => time && localTime(timestampMs(time)));
  function show(form: FormData): void {
    const utc = (name: string): string => typed(form, name) && new Date(typed(form, name)).toISOString();
    change({
      from: utc("from") || "start",
      to: utc("to"),
      who: typed(form, "who"),
      method: typed(form, "method"),
      page: "",
    });
    void readAgain(AuditService.method.listAuditEvents);
  }
  const time = { type: "datetime-local", max: latestTime, flex: "1 1 200px" };
  const text = { maxLength: 240, flex: "1 1 200px" };
  return (
    <AddressForm onSubmit={show}>
      <Group align="end" gap="xs">
        <TextInput name="from" label="From" defaultValue={from} {...time} />
        <TextInput name="to" label="To" defaultValue={to} {...time} />
        <TextInput name="who" label="Subject" defaultValue={filter.principal} {...text} />
        <TextInput
          name="method"
          label="Method"
          list="methods"
          placeholder="SearchService/Search"
          defaultValue={filter.method.replace(apiPackage, "")}
          {...text}
        />
        <datalist id="methods">
          {[...methods].map((method) => (
            <option key={method} value={method} />
          ))}
        </datalist>
        <Button type="submit" variant="default">
          Apply
        </Button>
      </Group>
    </AddressForm>
  );
}
