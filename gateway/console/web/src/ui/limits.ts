import type { Quota } from "@v1/tenant_pb";
import { formatEnum } from "./format";

const names: Record<string, string> = {
  api_calls_per_hour: "API calls per hour",
  vector_operations_per_minute: "Vector operations per minute",
  storage_bytes: "Storage",
  knowledge_bases: "Knowledge bases",
  documents_per_knowledge_base: "Documents",
  concurrent_processing: "Concurrent processing",
  llm_tokens_per_day: "LLM tokens per day",
};

/** The usage, in percent, from which the console warns. */
export const nearLimit = 80;

/** The limit by which the API means that there is none. */
export const unlimited = 2 ** 40;

export function limitName({ metric }: Quota): string {
  return names[metric] ?? formatEnum(metric);
}

export function percentUsed({ used, limit }: Quota): number {
  return Math.min(100, (100 * Number(used)) / Math.max(1, Number(limit)));
}

/** Returns one quota for each metric. For a per-knowledge-base limit, that is the one with the highest usage. */
export function fullestQuotas(quotas: Quota[]): Quota[] {
  const byMetric = new Map<string, Quota>();
  for (const quota of quotas) {
    if (quota.used > (byMetric.get(quota.metric)?.used ?? -1)) {
      byMetric.set(quota.metric, quota);
    }
  }
  return [...byMetric.values()];
}
