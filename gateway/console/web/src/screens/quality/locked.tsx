import { errorOf } from "@granary/errors";
import type { ReactNode } from "react";
import { EmptyState } from "../../ui/QueryResult";

/** Reports whether a call was refused because the caller may not see all documents. */
export function isLocked(error: unknown): boolean {
  return !!error && errorOf(error).reason === "ALL_DOCUMENTS_REQUIRED";
}

export function Locked({ what }: { what: string }): ReactNode {
  return (
    <EmptyState title={`You may not see the ${what}`}>
      They can reveal restricted documents. Under Access, an admin can give you the permission “See all documents”.
    </EmptyState>
  );
}
