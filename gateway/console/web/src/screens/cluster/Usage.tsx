import { Anchor, Button } from "@mantine/core";
import { ClusterService } from "@v1/cluster_pb";
import type { ReactNode } from "react";
import { api, useCallQuery } from "../../api/calls";
import { Pager, usePageToken } from "../../ui/DataTable";
import { idOf } from "../../ui/format";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { type Period, PeriodForm, UsageByDay, UsageTable, usePeriod } from "../../ui/UsageReport";
import { useUrlParams } from "../../ui/urlParams";

/** The most tenants that the server returns at once. */
const pageSize = 200;

export function Usage(): ReactNode {
  const tenant = useUrlParams()[0].get("tenant");
  return tenant ? <OneTenant tenant={tenant} /> : <AllTenants />;
}

function AllTenants(): ReactNode {
  const [, change] = useUrlParams();
  const request = { ...usePeriod(), byTenant: true, pageSize, pageToken: usePageToken() };
  const read = useCallQuery(ClusterService.method.getUsageReport, request);
  return (
    <Section title="Usage by tenant" about="Days are in UTC. Storage is that at the end of the last day.">
      <PeriodForm name="usage-by-tenant" fetchCsv={fetchAllTenants} />
      <QueryResult of={read}>
        {({ tenants, nextPageToken }) => (
          <>
            <UsageTable
              label="Usage by tenant"
              heading="Tenant"
              rows={tenants}
              nameOf={({ tenant }) => (
                <Anchor component="button" size="sm" onClick={() => change({ tenant: idOf(tenant), page: "" })}>
                  {idOf(tenant)}
                </Anchor>
              )}
            >
              <EmptyState title={nextPageToken ? "No usage on this page" : "No usage in this period"} />
            </UsageTable>
            <Pager next={nextPageToken} />
          </>
        )}
      </QueryResult>
    </Section>
  );
}

async function fetchAllTenants(period: Period): Promise<string> {
  let csv = "";
  let pageToken = "";
  do {
    const page = await api(ClusterService).getUsageReport({
      ...period,
      byTenant: true,
      csv: true,
      pageSize,
      pageToken,
    });
    csv += page.csv;
    pageToken = page.nextPageToken;
  } while (pageToken);
  return csv;
}

function OneTenant({ tenant }: { tenant: string }): ReactNode {
  const [, change] = useUrlParams();
  const read = useCallQuery(ClusterService.method.getUsageReport, { ...usePeriod(), tenant });
  return (
    <Section
      title={`Usage of ${tenant}`}
      about="Days are in UTC."
      actions={
        <Button variant="default" onClick={() => change({ tenant: "" })}>
          All tenants
        </Button>
      }
    >
      <PeriodForm
        name={`usage-${tenant}`}
        fetchCsv={async (period) => (await api(ClusterService).getUsageReport({ ...period, tenant, csv: true })).csv}
      />
      <QueryResult of={read}>{({ days, total }) => <UsageByDay days={days} total={total} />}</QueryResult>
    </Section>
  );
}
