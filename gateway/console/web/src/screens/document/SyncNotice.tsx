import { Alert } from "@mantine/core";
import type { Document } from "@v1/document_pb";
import type { ReactNode } from "react";

/** Warns before a change to a document that mirrors a file on a disk. */
export function SyncNotice({ document }: { document: Document }): ReactNode {
  if (!document.origin.startsWith("file:")) {
    return null;
  }
  return (
    <Alert color="yellow">
      This file was added from a disk. If you sync its folder, change the file there instead, or the next sync uploads
      it again as it was.
    </Alert>
  );
}
