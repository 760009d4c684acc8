import { create } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { Badge, Button, Group, TextInput } from "@mantine/core";
import { type AuditEvent, type AuditFilter, AuditFilterSchema, AuditService } from "@v1/audit_pb";
import { type ReactNode, useEffect } from "react";
import { invalidate, useCallQuery } from "../../api/calls";
import { type Columns, DataTable, Pager, Subtext, usePageToken } from "../../ui/DataTable";
import { formatDuration, formatEnum } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { UrlForm } from "../../ui/UrlForm";
import { useUrlParams } from "../../ui/urlParams";
import { AuditVerification } from "./AuditVerification";
import { latestTime, localTime, timestampOf } from "./times";

const clock = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
const apiPackage = "granary.v1.";

const columns: Columns<AuditEvent> = {
  Time: ({ time, duration }) => (
    <>
      {time && clock.format(timestampMs(time))}
      <Subtext>took {formatDuration(duration)}</Subtext>
    </>
  ),
  Caller: (event) => (
    <>
      {event.principal || "unauthenticated"}
      <Subtext>
        {formatEnum(event.credential)} {event.keyId} from {event.remoteAddress}
      </Subtext>
    </>
  ),
  Method: (event) => (
    <>
      {event.method.replace(apiPackage, "")} {event.phase && `(${event.phase})`}
      <Subtext>{event.resource}</Subtext>
    </>
  ),
  Result: ({ code, reason, requestId }) => (
    <>
      {code && (
        <Badge color={["ok", "not_modified"].includes(code) ? "teal" : "red"}>{formatEnum(reason || code)}</Badge>
      )}
      <Subtext>{requestId}</Subtext>
    </>
  ),
};

export function Audit(): ReactNode {
  const [address, change] = useUrlParams();
  const ranged = address.has("from");
  // Pin the time range in the URL, so that the same URL shows the same pages later.
  useEffect(() => {
    if (!ranged) {
      change({ from: new Date(Date.now() - 3_600_000).toISOString() }, { replace: true });
    }
  }, [ranged, change]);
  return (
    <>
      <AuditVerification />
      {ranged && <Calls />}
    </>
  );
}

function Calls(): ReactNode {
  const [address] = useUrlParams();
  const method = address.get("method") ?? "";
  const filter = create(AuditFilterSchema, {
    from: timestampOf(address.get("from")),
    to: timestampOf(address.get("to")),
    newestFirst: true,
    principal: address.get("who") ?? "",
    method: /^\w+Service\//.test(method) ? apiPackage + method : method,
  });
  const list = useCallQuery(AuditService.method.listAuditEvents, { filter, pageToken: usePageToken() });
  return (
    <Section title="API calls" about="Newest first. New calls appear after a few seconds.">
      <Filter filter={filter} seen={list.data?.events ?? []} />
      <QueryResult of={list}>
        {({ events }) => (
          <DataTable
            label="API calls"
            rows={events}
            keyOf={(event) => `${event.stream}/${event.sequence}`}
            columns={columns}
          >
            <EmptyState title="No matching calls">Widen the time range or clear a filter.</EmptyState>
          </DataTable>
        )}
      </QueryResult>
      <Pager next={list.data?.nextPageToken} />
    </Section>
  );
}

function Filter({ filter, seen }: { filter: AuditFilter; seen: AuditEvent[] }): ReactNode {
  const [, change] = useUrlParams();
  const methods = new Set(seen.map(({ method }) => method.replace(apiPackage, "")));
  const [from, to] = [filter.from, filter.to].map((time) => time && localTime(timestampMs(time)));
  function show(form: FormData): void {
    const utc = (name: string): string => fieldValue(form, name) && new Date(fieldValue(form, name)).toISOString();
    change({
      from: utc("from") || "start",
      to: utc("to"),
      who: fieldValue(form, "who"),
      method: fieldValue(form, "method"),
      page: "",
    });
    void invalidate(AuditService.method.listAuditEvents);
  }
  const time = { type: "datetime-local", max: latestTime, flex: "1 1 200px" };
  const text = { maxLength: 240, flex: "1 1 200px" };
  return (
    <UrlForm onSubmit={show}>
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
    </UrlForm>
  );
}
