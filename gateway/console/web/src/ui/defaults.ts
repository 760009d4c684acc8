import type { RetrievalConfig } from "@v1/config_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { useCallQuery } from "../api/calls";

export interface Choice {
  value: string;
  label: string;
}

/** The label of an empty field, which says what applies then. */
export function defaultLabel(value?: string | number): string {
  return value === undefined ? "Default" : `Default: ${value}`;
}

/** Puts the empty choice first, and names the one that it stands for. */
export function withDefault(choices: Choice[], value?: string | number | boolean): Choice[] {
  const meant = choices.find((choice) => choice.value === String(value));
  return [{ value: "", label: defaultLabel(meant?.label) }, ...choices];
}

/** The settings of a search that overrides none. */
export function useSearchDefaults(kb: string): RetrievalConfig | undefined {
  const read = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: kb });
  return read.data?.knowledgeBase?.effectiveConfig?.config?.retrieval;
}
