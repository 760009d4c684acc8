import { Alert, Text } from "@mantine/core";
import { type Document, DocumentState } from "@v1/document_pb";
import type { ReactNode } from "react";
import { count } from "../../ui/format";
import { RelativeTime } from "../../ui/RelativeTime";
import { describeWait } from "../documents/DocumentCells";
import { isPendingState } from "../documents/filter";
import { describeError } from "./stages";

/** Shows a document's error, wait reason and warnings, and whether searches see an older version. */
export function StatusAlert({ document }: { document: Document }): ReactNode {
  const { error, state, waitReason, version, searchableVersion, warnings, readerError } = document;
  const behind = searchableVersion > 0n && searchableVersion !== version;
  if (!error && !waitReason && !behind && !readerError && !warnings.length) return null;
  return (
    <Alert color={state === DocumentState.FAILED ? "red" : "yellow"} className="written">
      {error && (
        <>
          <Text size="sm" fw={600}>
            {describeError(error)}
          </Text>
          <Text size="sm">
            {error.reason} · {count(document.attempts, "attempt")}
            {isPendingState(state) && error.retryTime && (
              <>
                {" "}
                · next attempt <RelativeTime time={error.retryTime} />
              </>
            )}
          </Text>
        </>
      )}
      {waitReason && !error && <Text size="sm">{describeWait(document)}</Text>}
      {behind && <Text size="sm">Searches still use version {searchableVersion}, which is shown here.</Text>}
      {readerError && <Text size="sm">Reprocessing kept the old text: {readerError.message}</Text>}
      {[...new Set(warnings)].map((warning) => (
        <Text key={warning} size="sm">
          Note: {warning}
        </Text>
      ))}
    </Alert>
  );
}
