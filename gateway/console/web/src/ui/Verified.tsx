import { Badge } from "@mantine/core";
import type { ReactNode } from "react";

/** Marks a hit from a verified answer. */
export function Verified(): ReactNode {
  return (
    <Badge component="span" color="green" ml={6} flex="none" title="An editor has written and checked this text">
      verified answer
    </Badge>
  );
}
