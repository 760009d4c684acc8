import { Group, Paper, Progress, Text } from "@mantine/core";
import { type Quota, TenantService } from "@v1/tenant_pb";
import type { ReactNode } from "react";
import { useRead } from "../api/calls";
import { bytes, count, idOf } from "./format";
import { Loaded } from "./Loaded";
import { fullest, limitName, nearLimit, percentUsed } from "./limits";
import { When } from "./When";

/** Shows the tenant's usage of each limit. GetUsage is not rate limited, so this also works at the limit. */
export function LimitBars(): ReactNode {
  const read = useRead(TenantService.method.getUsage, {}, { refetchInterval: 15_000 });
  return (
    <Loaded of={read}>
      {({ usage }) => (
        <Paper p="md" className="cards">
          {fullest(usage?.quotas ?? []).map((quota) => (
            <Bar key={quota.metric} quota={quota} />
          ))}
        </Paper>
      )}
    </Loaded>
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
          {amount(quota.used)} of {amount(quota.limit)}
        </Text>
      </Group>
      <Progress my={4} aria-label={name} value={Math.ceil(percent)} color={`var(--mantine-color-${colour}-text)`} />
      <Text size="xs" c="dimmed">
        {quota.resetTime && (
          <>
            Resets <When time={quota.resetTime} />
          </>
        )}
        {quota.limit > quota.base && `; includes a burst allowance of ${amount(quota.limit - quota.base)}`}
        {quota.knowledgeBase && `In ${idOf(quota.knowledgeBase)}, the largest knowledge base`}
      </Text>
    </div>
  );
}
