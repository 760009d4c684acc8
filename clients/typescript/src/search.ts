import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Granary } from "./client.js";
import { serializable } from "./json.js";
import {
  type FacetRequestSchema,
  type SearchRequestSchema,
  type SearchResponse,
  SearchService,
  type Hit as WireHit,
} from "./v1.js";

/** A search result: a chunk that matches the query. */
export type Hit = WireHit & {
  /** A human-readable source reference, such as "keys.md › Signing keys › Rotation, page 3" or "call.mp3, at 2:05". */
  citation: string;
};

/** A search response. Iterate over it to get the hits, best first. */
export type Answer = Omit<SearchResponse, "hits" | "context"> & Iterable<Hit> & { hits: Hit[]; context: Hit[] };

/** The other fields of a SearchRequest, and shortcuts for its retrieval settings. */
export type SearchOptions = Omit<
  MessageInitShape<typeof SearchRequestSchema>,
  "$typeName" | "knowledgeBase" | "knowledgeBases" | "query" | "sort" | "facets"
> & {
  /** Sorts a results page, such as by "metadata.price desc". Its query may be empty. */
  sort?: string | string[];
  /** The facets of a results page: fields such as "metadata.brand", or objects with ranges and selected values. */
  facets?: (string | MessageInitShape<typeof FacetRequestSchema>)[];
  /** The maximum number of hits. Default: the knowledge base's setting, normally 10. */
  topN?: number;
  /** The maximum number of hits from one document. */
  maxPerDocument?: number;
  /** The recency boost, from 0 to 1: the share of a score that decays with the document's age. */
  recencyWeight?: number;
  /** A numeric field that ranks similar matches, such as "sales". "" turns the knowledge base's setting off. */
  popularityField?: string;
  /** A field whose values get one hit each, such as "product_id". "" turns the knowledge base's setting off. */
  groupBy?: string;
};

/** Up to 16 knowledge bases: their ids, or an object that maps ids to weights. */
export type KnowledgeBases = string[] | Record<string, number>;

export function targetsOf(kbs: KnowledgeBases): { knowledgeBase: string; weight: number }[] {
  const weighted = Array.isArray(kbs) ? kbs.map((id) => [id, 1] as const) : Object.entries(kbs);
  return weighted.map(([knowledgeBase, weight]) => ({ knowledgeBase, weight }));
}

export async function search(
  granary: Granary,
  kbs: string | KnowledgeBases,
  query: string,
  options: SearchOptions,
): Promise<Answer> {
  const { topN, maxPerDocument, recencyWeight, popularityField, groupBy, ...request } = options;
  const { retrieval, sort = [], facets = [], ...rest } = request;
  const settings = { topN, maxPerDocument, recencyWeight, popularityField, groupBy };
  const shortcuts = Object.entries(settings).filter(([, value]) => value !== undefined);
  const answer = await granary.service(SearchService).search({
    ...rest,
    ...(typeof kbs === "string" ? { knowledgeBase: kbs } : { knowledgeBases: targetsOf(kbs) }),
    query,
    sort: [sort].flat(),
    facets: facets.map((facet) => (typeof facet === "string" ? { field: facet } : facet)),
    retrieval: { ...retrieval, ...Object.fromEntries(shortcuts) } as NonNullable<typeof retrieval>,
  });
  const hits = answer.hits.map(hitOf);
  const context = (answer.context ?? []).map(hitOf); // a mock of the service may leave it out
  return serializable({ ...answer, hits, context, [Symbol.iterator]: () => hits[Symbol.iterator]() });
}

export function hitOf(hit: WireHit): Hit {
  const name = hit.displayName || hit.title || hit.document.slice(hit.document.lastIndexOf("/") + 1);
  const place = [name, ...hit.headings].join(" › ");
  const page = hit.page ? `, page ${hit.page}` : "";
  const time = hit.time ? `, at ${clock(hit.time.startSeconds)}` : "";
  return serializable({ ...hit, citation: place + page + time });
}

/** Formats a time in a recording as players do. */
function clock(seconds: number): string {
  const twoDigits = (n: number) => String(Math.floor(n) % 60).padStart(2, "0");
  const minutes = Math.floor(seconds / 60);
  const head = minutes < 60 ? minutes : `${Math.floor(minutes / 60)}:${twoDigits(minutes)}`;
  return `${head}:${twoDigits(seconds)}`;
}
