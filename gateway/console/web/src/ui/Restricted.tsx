import { Badge } from "@mantine/core";
import type { ReactNode } from "react";

/** Marks a document that has an access rule. */
export function Restricted(): ReactNode {
  return (
    <Badge component="span" color="violet" ml={6} flex="none" title="An access rule decides who sees this document">
      restricted
    </Badge>
  );
}
