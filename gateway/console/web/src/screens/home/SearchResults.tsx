import { Anchor, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { KnowledgeBase } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { nameOf, trailOf } from "../../text/passage";
import { FileIcon } from "../../ui/FileIcon";
import { idOf, kbOf } from "../../ui/format";
import { QueryResult } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { Passage, placeOf } from "../ask/HitList";
import { citationOf } from "../chat/CitationPane";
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
            {hits.map((hit, i) => (
              <article key={`${hit.document}#${hit.chunk}`} aria-label={`Result ${i + 1}`}>
                <Anchor component="button" fw={600} ta="start" className="written" onClick={() => go(citationOf(hit))}>
                  <FileIcon mediaType={hit.mediaType} />
                  {nameOf(hit)}
                  {placeOf(hit)}
                </Anchor>
                <Text size="xs" c="dimmed" className="written">
                  {[names.get(kbOf(hit.document)), trailOf(hit, nameOf(hit))].filter(Boolean).join(" › ")}
                </Text>
                <Passage hit={hit} />
              </article>
            ))}
          </Stack>
        )}
      </QueryResult>
    </section>
  );
}
