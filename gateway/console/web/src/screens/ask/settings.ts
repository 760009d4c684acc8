import { create } from "@bufbuild/protobuf";
import { Fusion, SearchMode } from "@v1/config_pb";
import { type SearchRequest, SearchRequestSchema } from "@v1/search_pb";

/** The prefix of the URL parameters and form fields for one side of a comparison. */
export type Side = "" | "b.";

export const modes: Record<string, SearchMode> = {
  hybrid: SearchMode.HYBRID,
  vector: SearchMode.VECTOR,
  keyword: SearchMode.KEYWORD,
};
const fusions: Record<string, Fusion> = { convex: Fusion.CONVEX, rank: Fusion.RECIPROCAL_RANK };

/** The URL parameters of the search options. */
export const optionNames =
  "mode fusion weight hits revision user filter recency halflife each popularity group pagesize also".split(" ");

/** Builds a search request from the URL. Unset options default to the knowledge base's settings. */
export function requestFromUrl(kb: string, address: URLSearchParams, side: Side): SearchRequest {
  const text = (name: string): string => address.get(side + name) ?? "";
  const number = (name: string, form: RegExp): number | undefined =>
    form.test(text(name)) ? Number(text(name)) : undefined;
  const retrieval = {
    mode: modes[text("mode")],
    fusion: fusions[text("fusion")],
    topN: number("hits", /^\d{1,9}$/),
    keywordWeight: number("weight", /^\d*\.?\d+$/),
    maxPerDocument: number("each", /^\d{1,9}$/),
    recencyWeight: number("recency", /^\d*\.?\d+$/),
    recencyHalfLifeDays: number("halflife", /^\d{1,9}$/),
    popularityField: text("popularity") || undefined,
    groupBy: text("group") || undefined,
  };
  const others = text("also").match(/[^\s,]+/g) ?? [];
  const revision = Number(text("revision"));
  return create(SearchRequestSchema, {
    ...(others.length > 0 ? { knowledgeBases: [kb, ...others].map(parseTarget) } : { knowledgeBase: kb }),
    pageSize: number("pagesize", /^\d{1,9}$/),
    query: address.get("q") ?? "",
    filter: text("filter"),
    asUser: text("user") ? { user: text("user") } : undefined,
    asOfRevision: Number.isSafeInteger(revision) ? BigInt(revision) : undefined,
    retrieval: Object.values(retrieval).some((value) => value !== undefined) ? retrieval : undefined,
  });
}

/** Reads "tickets" or "tickets:0.5". The server rejects what is not a weight. */
function parseTarget(entry: string): { knowledgeBase?: string; weight?: number } {
  const [knowledgeBase, weight] = entry.split(":");
  return { knowledgeBase, weight: weight === undefined ? undefined : Number(weight) };
}

/** The knowledge base of the screen, which is the first of a search in several. */
export function primaryKb(request: SearchRequest): string {
  return request.knowledgeBases[0]?.knowledgeBase ?? request.knowledgeBase;
}
