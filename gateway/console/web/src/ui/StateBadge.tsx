import { Badge } from "@mantine/core";
import type { ReactNode } from "react";
import { count, formatEnum } from "./format";

const colours: Record<string, string> = {
  READY: "teal",
  READY_EMPTY: "yellow",
  FAILED: "red",
  CANCELLED: "gray",
  DELETING: "gray",
};

/** Returns the colour for a document state, such as READY. */
export function stateColour(state: string): string {
  return colours[state] ?? "blue";
}

export function stateLabel(state: string): string {
  return state === "READY_EMPTY" ? "no text" : formatEnum(state);
}

/** A document's state, or how many documents are in it. */
export function StateBadge({ state, documents }: { state: string; documents?: number | bigint }): ReactNode {
  return (
    <Badge color={stateColour(state)} miw="max-content" style={{ cursor: "inherit" }}>
      {documents !== undefined && `${count(documents)} `}
      {stateLabel(state)}
    </Badge>
  );
}
