import { DocumentState } from "@v1/document_pb";
import { useAddress } from "../../ui/address";
import { stateLabel } from "../../ui/StateBadge";

type StateName = keyof typeof DocumentState;
export type Counts = Record<string, bigint>;

/** States that are one filter. */
export interface StateGroup {
  id: string;
  label: string;
  states: StateName[];
}

const alone = (state: StateName): StateGroup => ({ id: state, label: stateLabel(state), states: [state] });
const all: StateGroup = { id: "", label: "all", states: [] };

export const groups: StateGroup[] = [
  all,
  alone("QUEUED"),
  // Stages pass too quickly to be picked.
  { id: "PROCESSING", label: "processing", states: ["FETCHING", "PARSING", "CHUNKING", "EMBEDDING", "INDEXING"] },
  alone("READY"),
  alone("READY_EMPTY"),
  alone("FAILED"),
  alone("CANCELLED"),
];

export function countIn({ states }: StateGroup, counts: Counts): number {
  return (states.length ? states : Object.keys(counts)).reduce((sum, state) => sum + Number(counts[state] ?? 0), 0);
}

/** Work on it is not done. */
export function pending(state: DocumentState): boolean {
  return state >= DocumentState.QUEUED && state <= DocumentState.INDEXING;
}

/** Which documents the page's address asks for. */
export interface Filter {
  group: StateGroup;
  states: DocumentState[];
  nameContains: string;
  expression: string;
  /** Empty for the newest first, "oldest", or an order_by of the API. */
  order: string;
  /** The same for the same list. */
  key: string;
}

export function useFilter(): Filter {
  const [address] = useAddress();
  const state = address.get("state") as StateName;
  const group = groups.find(({ id, states }) => id === state || states.includes(state)) ?? all;
  const nameContains = address.get("q") ?? "";
  const expression = address.get("filter") ?? "";
  const order = address.get("order") ?? "";
  const states = group.states.map((name) => DocumentState[name]);
  const key = JSON.stringify([group.id, order, nameContains, expression]);
  return { group, states, nameContains, expression, order, key };
}

/** The row at the top of the list. */
export function firstRow(address: URLSearchParams): number {
  return Math.min(1e9, Math.max(0, Math.floor(Number(address.get("at")) || 0)));
}
