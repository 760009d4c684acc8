import { toJson } from "@bufbuild/protobuf";
import { Table, Text } from "@mantine/core";
import { ConfigLayer, type EffectiveConfig, RetrievalConfigSchema } from "@v1/config_pb";
import type { SearchResponse } from "@v1/search_pb";
import type { ReactNode } from "react";
import { count, formatDuration, formatEnum } from "../../ui/format";

/** Explains how a search was executed, and with which settings. */
export function SearchExplanation({ found: { explain, applied, revision } }: { found: SearchResponse }): ReactNode {
  return (
    explain && (
      <>
        <Text size="sm">
          <b>{explain.plan}</b>
          <br />
          {explain.reason}
        </Text>
        <Text size="sm" className="written">
          {revision ? `Revision ${count(revision)} has` : "The knowledge bases have"} {count(explain.chunks, "chunk")}{" "}
          of {count(explain.documents, "document")}. After filtering: {count(explain.eligibleChunks)}. Candidates:{" "}
          {count(explain.candidates)}.{explain.terms.length > 0 && ` Query terms: ${explain.terms.join(", ")}.`}
        </Text>
        <Table
          fz="xs"
          layout="fixed"
          data={{
            head: ["Step", "Time", "Details"],
            body: explain.steps.map((step) => [step.name, formatDuration(step.took), step.detail]),
          }}
        />
        <Table fz="xs" layout="fixed" data={{ head: ["Setting", "Value", "Set by"], body: settings(applied) }} />
      </>
    )
  );
}

function settings(applied?: EffectiveConfig): string[][] {
  const retrieval = applied?.config?.retrieval;
  const values = retrieval && toJson(RetrievalConfigSchema, retrieval, { useProtoFieldName: true });
  return Object.entries(values ?? {}).map(([name, value]) => [
    formatEnum(name),
    formatEnum(String(value).replace(/^(SEARCH_MODE|FUSION)_/, "")),
    formatEnum(ConfigLayer[applied?.sources[`retrieval.${name}`] ?? ConfigLayer.BUILT_IN]),
  ]);
}
