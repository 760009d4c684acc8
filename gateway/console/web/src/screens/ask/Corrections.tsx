import { Alert } from "@mantine/core";
import type { SearchResponse } from "@v1/search_pb";
import type { ReactNode } from "react";

/** The misspelled words that a search corrected, if any. */
export function Corrections({ found }: { found: Pick<SearchResponse, "corrections"> }): ReactNode {
  const words = found.corrections.map(
    ({ original, corrected, additional }) =>
      `“${original}” to “${corrected}”${additional ? " (both were searched)" : ""}`,
  );
  return (
    words.length > 0 && (
      <Alert color="blue" role="status">
        Corrected {words.join(", ")}. Put a word in quotation marks to search for it as typed.
      </Alert>
    )
  );
}
