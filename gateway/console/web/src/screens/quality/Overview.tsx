import { timestampDate } from "@bufbuild/protobuf/wkt";
import { Button, NativeSelect } from "@mantine/core";
import { DocumentState } from "@v1/document_pb";
import { type IndexHealth, QualityService, type SearchCount, type StateCount } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { noModel } from "../../api/models";
import { bytes, count, formatDuration } from "../../ui/format";
import { Section } from "../../ui/Page";
import { Plot } from "../../ui/Plot";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { StateBadge } from "../../ui/StateBadge";
import { useUrlParams } from "../../ui/urlParams";
import { Figures, Numbers, percent, TextLink } from "./parts";
import { meanRating, Ratings } from "./Ratings";

const periods = [
  { value: "", label: "Last 48 hours" },
  { value: "days", label: "Last 30 days" },
];
const hour = new Intl.DateTimeFormat("en", { weekday: "short", hour: "numeric", minute: "numeric", hourCycle: "h23" });
const day = new Intl.DateTimeFormat("en", { day: "numeric", month: "short", timeZone: "UTC" });

export function Overview({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(QualityService.method.getAnalytics, { knowledgeBase: kb });
  const [address, change] = useUrlParams();
  const daily = address.get("by") === "days";
  const actions = (
    <>
      <NativeSelect
        aria-label="Period"
        data={periods}
        value={daily ? "days" : ""}
        onChange={(event) => change({ by: event.target.value })}
      />
      <Button variant="default" onClick={() => read.refetch()}>
        Refresh
      </Button>
    </>
  );
  return (
    <QueryResult of={read}>
      {({ days, hours, ratings, states, index }) => (
        <>
          <Section title="Search activity" actions={actions}>
            <UsageCharts kb={kb} counts={daily ? days : hours} daily={daily} ratings={ratings} />
            <Ratings ratings={ratings} />
          </Section>
          <div className="quality-pair">
            <Content kb={kb} states={states} />
            {index && <Index health={index} />}
          </div>
        </>
      )}
    </QueryResult>
  );
}

function UsageCharts({
  kb,
  counts,
  daily,
  ratings,
}: {
  kb: string;
  counts: SearchCount[];
  daily: boolean;
  ratings: number[];
}): ReactNode {
  const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0);
  const searches = counts.map((c) => Number(c.searches));
  const unanswered = counts.map((c) => Number(c.unanswered));
  const times = counts.map(({ meanLatency: t }) => (t ? Number(t.seconds) * 1000 + t.nanos / 1e6 : null));
  const all = sum(searches);
  const axis = {
    over: daily ? "Day (UTC)" : "Hour",
    steps: counts.map(({ startTime }) => (daily ? day : hour).format(startTime && timestampDate(startTime))),
  };
  const figures = {
    Searches: count(all),
    Unanswered: all ? percent(sum(unanswered) / all) : "–",
    "Mean latency": all ? formatDuration(sum(searches.map((n, i) => n * (times[i] ?? 0))) / all) : "–",
    "Mean rating (all time)": meanRating(ratings),
  };
  return (
    <>
      <Figures of={figures} />
      {all ? (
        <div className="quality-pair">
          <Plot
            title="Searches over time"
            {...axis}
            bars
            format={count}
            series={[
              { label: "All", values: searches },
              { label: "Unanswered", values: unanswered },
            ]}
          />
          <Plot title="Search latency" {...axis} format={formatDuration} series={[{ label: "Mean", values: times }]} />
        </div>
      ) : (
        <EmptyState title="No searches in this period">
          <TextLink to={`/kbs/${kb}/search`}>Run a search</TextLink> to see it here.
        </EmptyState>
      )}
    </>
  );
}

function Content({ kb, states }: { kb: string; states: StateCount[] }): ReactNode {
  const body = states.map((s) => [
    <StateBadge key={s.state} state={DocumentState[s.state] ?? ""} />,
    count(s.documents),
    count(s.chunks),
    bytes(s.sourceBytes),
  ]);
  return (
    <Section title="Content" about="Documents and their searchable chunks, by state.">
      {states.length ? (
        <Numbers head={["State", "Documents", "Chunks", "Size"]} body={body} />
      ) : (
        <EmptyState title="No documents yet">
          <TextLink to={`/kbs/${kb}/documents`}>Add documents</TextLink>
        </EmptyState>
      )}
    </Section>
  );
}

function Index({ health }: { health: IndexHealth }): ReactNode {
  const memory = `${bytes(health.memoryBytes)} in ${count(health.segments, "segment")}`;
  const body = [
    ["Semantic and keyword search", count(health.embeddedChunks, "chunk")],
    ...(health.interimChunks ? [["Waiting for the local model", count(health.interimChunks, "chunk")]] : []),
    ["Keyword search only", count(health.keywordOnlyChunks, "chunk")],
    ["Not indexed", count(health.unsearchableDocuments, "document")],
    ["In memory", health.loaded ? memory : "loads on the next search"],
    ...(health.inPlaceChunks ? [["Searched in the store", count(health.inPlaceChunks, "chunk")]] : []),
    ["Deleted, awaiting segment merge", count(health.deadChunks, "chunk")],
    [
      "Embedding model",
      <span key="model" className="written">
        {health.model}
      </span>,
    ],
  ];
  return (
    <Section title="Index health" about={verdict(health)}>
      <Numbers head={["Metric", "Value"]} body={body} />
    </Section>
  );
}

function verdict(health: IndexHealth): string {
  const { unsearchableDocuments, keywordOnlyChunks, interimChunks, embeddedChunks, model } = health;
  if (unsearchableDocuments) {
    return `${count(unsearchableDocuments, "document is", "documents are")} not indexed.`;
  }
  if (keywordOnlyChunks) {
    return model === noModel ? "All documents are indexed for keyword search." : "Some chunks are not embedded yet.";
  }
  if (interimChunks) {
    return "All documents are searchable. Results improve as the local model embeds them.";
  }
  return embeddedChunks ? "All documents are fully indexed." : "The index is empty.";
}
