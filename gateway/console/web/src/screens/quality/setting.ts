import { Fusion, SearchMode } from "@v1/config_pb";
import type { TestRun } from "@v1/quality_pb";
import { count } from "../../ui/format";

export const modeNames = new Map([
  [SearchMode.HYBRID, "Hybrid"],
  [SearchMode.VECTOR, "Semantic"],
  [SearchMode.KEYWORD, "Keyword"],
]);

function details({ retrieval, model }: TestRun): string[] {
  return [
    retrieval?.fusion === Fusion.RECIPROCAL_RANK ? "reciprocal rank fusion" : "weighted score fusion",
    `keyword weight ${retrieval?.keywordWeight ?? "automatic"}`,
    `minimum score ${retrieval?.minScore}`,
    `${retrieval?.candidates} candidates`,
    `diversity ${retrieval?.diversity}`,
    retrieval?.rerank ? "reranking on" : "reranking off",
    retrieval?.typoTolerance === false ? "typo tolerance off" : "typo tolerance on",
    count(retrieval?.synonyms?.match(/[^;\n]*(,|=>)[^;\n]*/g)?.length ?? 0, "synonym rule"),
    model,
    retrieval?.popularityField ? `popularity ${retrieval.popularityWeight} by ${retrieval.popularityField}` : "",
    retrieval?.groupBy ? `grouped by ${retrieval.groupBy}` : "",
  ];
}

/** Describes a run's settings. With `others`, it omits the details that all runs share. */
export function settingOf(run: TestRun, others?: TestRun[]): string {
  const { mode = SearchMode.HYBRID, topN = 0 } = run.retrieval ?? {};
  const theirs = others?.map(details);
  const own = details(run).filter((detail, i) => detail && !theirs?.every((other) => other[i] === detail));
  return [modeNames.get(mode), count(topN, "hit"), ...own].join(", ");
}
