import { Badge, Button } from "@mantine/core";
import { type Recount, TenantService } from "@v1/tenant_pb";
import { UsageService } from "@v1/usage_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { api, useCallQuery } from "../../api/calls";
import { type Columns, DataTable } from "../../ui/DataTable";
import { bytes, count, formatEnum, idOf } from "../../ui/format";
import { LimitBars } from "../../ui/LimitBars";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { PeriodForm, UsageByDay, usePeriod } from "../../ui/UsageReport";
import { useUrlParams } from "../../ui/urlParams";

const amount = ({ metric }: Recount, n: bigint): string => (metric.endsWith("_bytes") ? bytes(n) : count(n));

const columns: Columns<Recount> = {
  Scope: ({ knowledgeBase }) => <b>{idOf(knowledgeBase) || "the whole tenant"}</b>,
  Metric: ({ metric }) => formatEnum(metric),
  Counter: (row) => amount(row, row.counter),
  Recount: (row) => amount(row, row.recount),
  Result: ({ note, drift }) =>
    note || (drift ? <Badge color="red">differs by {count(drift)}</Badge> : <Badge>matches</Badge>),
};

export function Usage(): ReactNode {
  const tenant = useCallQuery(TenantService.method.getTenant, {}).data?.tenant;
  return (
    <>
      <Section
        title="Quotas and rate limits"
        about={tenant && `Tier: ${tenant.tier}. Maximum file size: ${bytes(tenant.limits?.fileBytes ?? 0)}.`}
      >
        <LimitBars />
      </Section>
      {useHasRole("admin") && <DailyUsage />}
      {useHasRole("viewer") && <Recounts />}
    </>
  );
}

function DailyUsage(): ReactNode {
  const read = useCallQuery(UsageService.method.getDailyUsage, usePeriod());
  return (
    <Section title="Usage by day" about="What this tenant has used. Days are in UTC.">
      <PeriodForm
        name="usage"
        fetchCsv={async (period) => (await api(UsageService).getDailyUsage({ ...period, csv: true })).csv}
      />
      <QueryResult of={read}>{({ days, total }) => <UsageByDay days={days} total={total} />}</QueryResult>
    </Section>
  );
}

/** Recounts usage only on request, because the server has to scan every source. */
function Recounts(): ReactNode {
  const [address, change] = useUrlParams();
  const enabled = address.has("recount");
  const read = useCallQuery(TenantService.method.recountUsage, {}, { enabled });
  return (
    <Section
      title="Usage by knowledge base"
      about="Recounts stored data and compares it with the usage counters behind the quotas."
      actions={
        <Button
          variant="default"
          loading={read.isFetching}
          onClick={() => (enabled ? read.refetch() : change({ recount: 1 }))}
        >
          Recount now
        </Button>
      }
    >
      {enabled && (
        <QueryResult of={read}>
          {({ recounts }) => (
            <DataTable
              label="Recount"
              rows={recounts}
              keyOf={(row) => row.knowledgeBase + row.metric}
              columns={columns}
            />
          )}
        </QueryResult>
      )}
    </Section>
  );
}
