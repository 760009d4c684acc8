import { create } from "@bufbuild/protobuf";
import { Fusion, SearchMode } from "@v1/config_pb";
import { type SearchRequest, SearchRequestSchema } from "@v1/search_pb";

/** What the names of a side's settings begin with, in the address and in the form. */
export type Side = "" | "b.";

export const modes: Record<string, SearchMode> = {
  hybrid: SearchMode.HYBRID,
  vector: SearchMode.VECTOR,
  keyword: SearchMode.KEYWORD,
};
const fusions: Record<string, Fusion> = { convex: Fusion.CONVEX, rank: Fusion.RECIPROCAL_RANK };

/** The search that an address names. What it does not set is the knowledge base's own setting. */
export function requestOf(kb: string, address: URLSearchParams, side: Side): SearchRequest {
  const text = (name: string): string => address.get(side + name) ?? "";
  const number = (name: string, form: RegExp): number | undefined =>
    form.test(text(name)) ? Number(text(name)) : undefined;
  const retrieval = {
    mode: modes[text("mode")],
    fusion: fusions[text("fusion")],
    topN: number("hits", /^\d{1,9}$/),
    keywordWeight: number("weight", /^\d*\.?\d+$/),
  };
  const revision = Number(text("revision"));
  return create(SearchRequestSchema, {
    knowledgeBase: kb,
    query: address.get("q") ?? "",
    filter: text("filter"),
    asUser: text("user") ? { user: text("user") } : undefined,
    asOfRevision: Number.isSafeInteger(revision) ? BigInt(revision) : undefined,
    retrieval: Object.values(retrieval).some((value) => value !== undefined) ? retrieval : undefined,
  });
}
