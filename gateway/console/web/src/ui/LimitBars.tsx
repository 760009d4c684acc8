import { Group, Paper, Progress, Text } from "@mantine/core";
import { type Quota, TenantService } from "@v1/tenant_pb";
import type { ReactNode } from "react";
import { useRead } from "../api/calls";
import { bytes, count, idOf, words } from "./format";
import { Loaded } from "./Loaded";
import { When } from "./When";

const names: Record<string, string> = {
  api_calls_per_hour: "API calls per hour",
  vector_operations_per_minute: "Vector operations per minute",
  storage_bytes: "Storage",
  documents_per_knowledge_base: "Documents",
  concurrent_processing: "Concurrent processing",
};

/** The tenant's limits. Reading them is no call that counts, so they are shown at the limit, too. */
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

/** Of a limit that each knowledge base has for itself, only the one that is nearest to it. */
function fullest(quotas: Quota[]): Quota[] {
  const byMetric = new Map<string, Quota>();
  for (const quota of quotas) {
    if (quota.used > (byMetric.get(quota.metric)?.used ?? -1)) {
      byMetric.set(quota.metric, quota);
    }
  }
  return [...byMetric.values()];
}

function Bar({ quota }: { quota: Quota }): ReactNode {
  const name = names[quota.metric] ?? words(quota.metric);
  const amount = quota.metric.endsWith("_bytes") ? bytes : count;
  const percent = Math.min(100, (100 * Number(quota.used)) / Math.max(1, Number(quota.limit)));
  const colour = percent >= 100 ? "red" : percent >= 80 ? "yellow" : "teal";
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
