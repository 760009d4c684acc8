import { DocumentState, ReaderState } from "@v1/document_pb";
import { stateLabel } from "../../ui/StateBadge";
import { useUrlParams } from "../../ui/urlParams";

type StateName = keyof typeof DocumentState;
export type Counts = Record<string, bigint>;

/** The document states that one filter button selects. */
export interface StateGroup {
  id: string;
  label: string;
  states: StateName[];
}

const singleState = (state: StateName): StateGroup => ({ id: state, label: stateLabel(state), states: [state] });
const all: StateGroup = { id: "", label: "all", states: [] };

export const groups: StateGroup[] = [
  all,
  singleState("QUEUED"),
  // Documents pass through these states too quickly for separate filters.
  { id: "PROCESSING", label: "processing", states: ["FETCHING", "PARSING", "CHUNKING", "EMBEDDING", "INDEXING"] },
  singleState("READY"),
  singleState("READY_EMPTY"),
  singleState("FAILED"),
  singleState("CANCELLED"),
];

export function countIn({ states }: StateGroup, counts: Counts): number {
  return (states.length ? states : Object.keys(counts)).reduce((sum, state) => sum + Number(counts[state] ?? 0), 0);
}

/** Reports whether a document in this state is queued or being processed. */
export function isPendingState(state: DocumentState): boolean {
  return state >= DocumentState.QUEUED && state <= DocumentState.INDEXING;
}

/** The reader states that the list can select, with their values in the URL. */
export const readerFilters = [
  { id: "outdated", label: "Outdated", state: ReaderState.OUTDATED, total: "outdatedCount" },
  { id: "changed", label: "Text changed", state: ReaderState.CHANGED, total: "changedCount" },
] as const;

/** The list's filter and order, from the URL. */
export interface Filter {
  group: StateGroup;
  states: DocumentState[];
  /** The path of the open folder. Empty at the top level. */
  folder: string;
  nameContains: string;
  expression: string;
  withWarnings: boolean;
  readerState: ReaderState;
  /** Empty for the newest first, "oldest", or an order_by of the API. */
  order: string;
  /** Identifies the list: equal filters have equal keys. */
  key: string;
}

export function useFilter(): Filter {
  const [address] = useUrlParams();
  const state = address.get("state") as StateName;
  const group = groups.find(({ id, states }) => id === state || states.includes(state)) ?? all;
  const folder = (address.get("folder") ?? "").replace(/\/+$/, "");
  const nameContains = address.get("q") ?? "";
  const expression = address.get("filter") ?? "";
  const withWarnings = address.has("warnings");
  const readerState = readerFilters.find(({ id }) => id === address.get("reader"))?.state ?? ReaderState.UNSPECIFIED;
  const order = address.get("order") ?? "";
  const states = group.states.map((name) => DocumentState[name]);
  const key = JSON.stringify([group.id, order, folder, nameContains, expression, withWarnings, readerState]);
  return { group, states, folder, nameContains, expression, withWarnings, readerState, order, key };
}

/** Returns the index of the first visible row, from the URL. */
export function firstRow(address: URLSearchParams): number {
  return Math.min(1e9, Math.max(0, Math.floor(Number(address.get("at")) || 0)));
}
