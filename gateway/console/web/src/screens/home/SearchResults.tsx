import { Anchor, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import type { Hit } from "@v1/search_pb";
import type { ReactNode } from "react";
import { titleOf as documentTitle } from "../../text/passage";
import { FileIcon } from "../../ui/FileIcon";
import { count, idOf, kbOf } from "../../ui/format";
import { QueryResult } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { Verified } from "../../ui/Verified";
import { Passage } from "../ask/HitList";
import { citationOf } from "../chat/CitationPane";
import { byDocument, DocumentFacts, locationOf } from "../chat/Sources";
import { searchAll, titleOf } from "./scope";

/** The passages that match a query in some knowledge bases. */
export function SearchResults({ kbs, query }: { kbs: KnowledgeBase[]; query: string }): ReactNode {
  const [, go] = useUrlParams();
  const names = new Map(kbs.map((kb) => [idOf(kb.name), titleOf(kb)]));
  const ids = [...names.keys()];
  const found = useQuery({
    queryKey: ["home search", ids, query],
    queryFn: ({ signal }) => searchAll(ids, query, signal),
  });

  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls
    <section className="chat-log" aria-label="Search results" tabIndex={0}>
      <Title order={2} size="h3" my="md" className="written">
        Results for “{query}”
      </Title>
      <QueryResult of={found}>
        {({ hits, doubtful, failed }) => (
          <Stack>
            <Text size="sm" c="dimmed" role="status" className="home-note">
              {hits.length === 0 && "No results. Try other words. "}
              {hits.length > 0 && doubtful && "No exact match. These are the closest passages. "}
              {failed.length > 0 && `Could not be searched: ${failed.map((id) => names.get(id)).join(", ")}.`}
            </Text>
            {byDocument(hits).map(([best, ...others], i) => (
              <article key={best.document} aria-label={`Result ${i + 1}`}>
                <Anchor component="button" fw={600} ta="start" className="written" onClick={() => go(citationOf(best))}>
                  <FileIcon mediaType={best.mediaType} />
                  {documentTitle(best)}
                </Anchor>
                {best.verified && <Verified />}
                <DocumentFacts hit={best} place={names.get(kbOf(best.document))} />
                <Text size="xs" c="dimmed" className="written">
                  {locationOf(best)}
                </Text>
                <Passage hit={best} />
                {others.length > 0 && <MorePassages hits={others} />}
              </article>
            ))}
          </Stack>
        )}
      </QueryResult>
    </section>
  );
}

function MorePassages({ hits }: { hits: Hit[] }): ReactNode {
  const [, go] = useUrlParams();
  return (
    <details className="steps">
      <summary>{count(hits.length, "more passage")} in this document</summary>
      {hits.map((hit) => (
        <div key={hit.chunk}>
          <Anchor
            component="button"
            size="sm"
            mt="xs"
            ta="start"
            className="written"
            onClick={() => go(citationOf(hit))}
          >
            {locationOf(hit) || "Show in the document"}
          </Anchor>
          <Passage hit={hit} />
        </div>
      ))}
    </details>
  );
}
