import { Group, Paper, Progress, Text } from "@mantine/core";
import { type Quota, TenantService } from "@v1/tenant_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../api/calls";
import { bytes, count, idOf } from "./format";
import { fullestQuotas, limitName, nearLimit, percentUsed, unlimited } from "./limits";
import { QueryResult } from "./QueryResult";
import { RelativeTime } from "./RelativeTime";

/** Shows the tenant's usage of each limit. GetUsage is not rate limited, so this also works at the limit. */
export function LimitBars(): ReactNode {
  const read = useCallQuery(TenantService.method.getUsage, {}, { refetchInterval: 15_000 });
  return (
    <QueryResult of={read}>
      {({ usage }) => (
        <Paper p="md" className="cards">
          {fullestQuotas(usage?.quotas ?? []).map((quota) => (
            <Bar key={quota.metric} quota={quota} />
          ))}
        </Paper>
      )}
    </QueryResult>
  );
}

function Bar({ quota }: { quota: Quota }): ReactNode {
  const name = limitName(quota);
  const amount = quota.metric.endsWith("_bytes") ? bytes : count;
  const percent = percentUsed(quota);
  const colour = percent >= 100 ? "red" : percent >= nearLimit ? "yellow" : "teal";
  return (
    <div>
      <Group justify="space-between" gap={4}>
        <Text size="sm" fw={600}>
          {name}
        </Text>
        <Text size="sm">
          {amount(quota.used)} of {quota.limit >= unlimited ? "unlimited" : amount(quota.limit)}
        </Text>
      </Group>
      <Progress my={4} aria-label={name} value={Math.ceil(percent)} color={`var(--mantine-color-${colour}-text)`} />
      <Text size="xs" c="dimmed">
        {quota.resetTime && (
          <>
            Resets <RelativeTime time={quota.resetTime} />
          </>
        )}
        {quota.limit > quota.base && `; includes a burst allowance of ${amount(quota.limit - quota.base)}`}
        {quota.knowledgeBase && `In ${idOf(quota.knowledgeBase)}, the largest knowledge base`}
      </Text>
    </div>
  );
}
