import { Badge } from "@mantine/core";
import type { ReactNode } from "react";

/** Marks a document or a folder that an access rule covers. */
export function Restricted({ what = "document" }: { what?: "document" | "folder" }): ReactNode {
  return (
    <Badge component="span" color="violet" ml={6} flex="none" title={`An access rule decides who sees this ${what}`}>
      restricted
    </Badge>
  );
}
