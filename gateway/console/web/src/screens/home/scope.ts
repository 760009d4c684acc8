import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { type KnowledgeBase, KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { type Hit, SearchService } from "@v1/search_pb";
import { api } from "../../api/calls";
import { idOf, kbOf } from "../../ui/format";

/** The most knowledge bases that one search or question can name. */
const MAX_TARGETS = 16;
const HITS_PER_SEARCH = 20;

/** Lists all knowledge bases that the user may read. */
export function useReadableKbs(): UseQueryResult<KnowledgeBase[]> {
  return useQuery({
    queryKey: [KnowledgeBaseService.method.listKnowledgeBases.name, "all"],
    queryFn: async ({ signal }) => {
      const all: KnowledgeBase[] = [];
      let pageToken = "";
      do {
        const page = await api(KnowledgeBaseService).listKnowledgeBases({ pageSize: 1000, pageToken }, { signal });
        all.push(...page.knowledgeBases);
        pageToken = page.nextPageToken;
      } while (pageToken);
      return all;
    },
  });
}

export function titleOf({ name, displayName }: KnowledgeBase): string {
  return displayName || idOf(name);
}

function targetsOf(kbs: string[]): { knowledgeBase: string }[] {
  return kbs.map((knowledgeBase) => ({ knowledgeBase }));
}

export interface Results {
  hits: Hit[];
  /** No hit appears to answer the query. */
  doubtful: boolean;
  /** The knowledge bases that could not be searched. */
  failed: string[];
}

/** Searches any number of knowledge bases, by their ids. A trial is left out of their analytics. */
export async function searchAll(kbs: string[], query: string, signal: AbortSignal, trial = false): Promise<Results> {
  const results: Results = { hits: [], doubtful: true, failed: [] };
  let failure: unknown;
  for (let from = 0; from < kbs.length; from += MAX_TARGETS) {
    const batch = kbs.slice(from, from + MAX_TARGETS);
    const request = { knowledgeBases: targetsOf(batch), query, trial, retrieval: { topN: HITS_PER_SEARCH } };
    try {
      const { hits, doubtful, knowledgeBases } = await api(SearchService).search(request, { signal });
      results.hits.push(...hits);
      results.doubtful &&= doubtful || hits.length === 0;
      results.failed.push(...knowledgeBases.filter((each) => each.errorReason).map((each) => kbOf(each.knowledgeBase)));
    } catch (error) {
      signal.throwIfAborted();
      failure = error;
      results.failed.push(...batch);
    }
  }
  if (failure && results.failed.length === kbs.length) throw failure;

  // One search has ranked its own hits, possibly with a reranker. Only scores can merge several.
  if (kbs.length > MAX_TARGETS) {
    results.hits = results.hits.sort((a, b) => b.score - a.score).slice(0, HITS_PER_SEARCH);
  }
  return results;
}

/** Returns the knowledge bases to answer from: all, or if they are too many, those with the best hits for a query. */
export async function chooseTargets(
  kbs: string[],
  query: string,
  signal: AbortSignal,
): Promise<{ knowledgeBase: string }[]> {
  if (kbs.length <= MAX_TARGETS) return targetsOf(kbs);

  const { hits } = await searchAll(kbs, query, signal, true);
  const bestFirst = new Set([...hits.map((hit) => kbOf(hit.document)), ...kbs]);
  return targetsOf([...bestFirst].slice(0, MAX_TARGETS));
}
