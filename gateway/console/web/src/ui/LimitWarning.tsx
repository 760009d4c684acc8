import { Alert, Anchor } from "@mantine/core";
import { TenantService } from "@v1/tenant_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useHasRole } from "../api/caller";
import { useCallQuery } from "../api/calls";
import { idOf } from "./format";
import { fullestQuotas, limitName, nearLimit, percentUsed } from "./limits";

/** GetUsage calls every knowledge base, so poll rarely. */
const everyMs = 300_000;
/** Any large upload reaches these limits, which only delay it. */
const transient = ["concurrent_processing", "vector_operations_per_minute"];

/** Warns editors and admins when the tenant nears a limit at which requests fail. */
export function LimitWarning(): ReactNode {
  const enabled = useHasRole("editor", "anywhere");
  const read = useCallQuery(
    TenantService.method.getUsage,
    {},
    { enabled, staleTime: everyMs, refetchInterval: everyMs },
  );
  const near = fullestQuotas(read.data?.usage?.quotas ?? [])
    .filter((quota) => !transient.includes(quota.metric) && percentUsed(quota) >= nearLimit)
    .map((quota) => {
      const where = quota.knowledgeBase && ` in ${idOf(quota.knowledgeBase)}`;
      return `${limitName(quota)}${where}: ${Math.floor(percentUsed(quota))}% used. `;
    });
  return (
    near.length > 0 && (
      <Alert color="yellow" role="note">
        {near.join("")}
        Requests fail at the limit. An operator can raise it or change the tier.{" "}
        <Anchor component={Link} to="/access/usage" c="inherit" inherit underline="always">
          Show limits
        </Anchor>
      </Alert>
    )
  );
}
