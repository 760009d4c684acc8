import { Alert, Anchor, Button, Group, Text, TextInput } from "@mantine/core";
import { useDidUpdate } from "@mantine/hooks";
import { type Document, DocumentService } from "@v1/document_pb";
import { SearchService } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { useCallQuery } from "../../api/calls";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { buildQuery, useUrlParams } from "../../ui/urlParams";
import { Corrections } from "../ask/Corrections";
import { HitList } from "../ask/HitList";
import { isSample, sampleQuestions } from "./sample";

interface Props {
  kb: string;
  query: string;
  /** The newest searchable documents. */
  documents: Document[];
}

export default function Question({ kb, query, documents }: Props): ReactNode {
  const [, go] = useUrlParams();
  const [typed, setTyped] = useState(query);
  useDidUpdate(() => setTyped(query), [query]);
  const suggestions = useSuggestions(documents[0]);
  return (
    <>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          go({ q: typed.trim() });
        }}
      >
        <Group gap="xs">
          <TextInput
            flex={1}
            aria-label="Query"
            placeholder="Enter a question or keywords"
            value={typed}
            onChange={(event) => setTyped(event.target.value)}
          />
          <Button type="submit">Search</Button>
        </Group>
      </form>
      {suggestions.length > 0 && (
        <Group gap={6} role="group" aria-label="Suggestions">
          <Text size="sm" c="dimmed">
            Try
          </Text>
          {suggestions.map((q) => (
            <Button
              key={q}
              size="xs"
              radius="xl"
              maw="100%"
              variant={q === query ? "light" : "default"}
              onClick={() => go({ q })}
            >
              {q}
            </Button>
          ))}
        </Group>
      )}
      {query && <Results kb={kb} query={query} documents={documents} />}
    </>
  );
}

/** Returns queries to click on. For a user's own document, they are its headings or the starts of its chunks. */
function useSuggestions(document?: Document): string[] {
  const own = document !== undefined && !isSample(document);
  const { data } = useCallQuery(
    DocumentService.method.listChunks,
    { parent: document?.name, pageSize: 12 },
    { enabled: own },
  );
  if (document && !own) {
    return sampleQuestions;
  }
  const topics = data?.chunks.map(({ headings, text }) => firstWords(headings.at(-1) || text));
  return [...new Set(topics)].filter(Boolean).slice(0, 3);
}

function firstWords(text: string): string {
  return /^.{1,44}(?=\s|$)|^.{1,22}/u.exec(text.trim())?.[0] ?? "";
}

function Results({ kb, query, documents }: Props): ReactNode {
  // The revision is part of the query key, so the search reruns when a document makes progress.
  const minRevision = BigInt(Math.max(0, ...documents.map(({ revision }) => Number(revision))));
  const found = useCallQuery(SearchService.method.search, {
    knowledgeBase: kb,
    query,
    minRevision,
    retrieval: { topN: 2 },
  });
  return (
    <QueryResult of={found}>
      {({ hits, doubtful, corrections }) => (
        <>
          <Corrections found={{ corrections }} />
          {hits.length === 0 && <EmptyState title="No results">Try a different query.</EmptyState>}
          {hits.length > 0 && doubtful && (
            <Alert color="yellow" role="status">
              Low confidence: no result appears to answer this query. These are the closest matches.
            </Alert>
          )}
          <HitList hits={hits} />
          <Anchor component={Link} to={`/kbs/${kb}/search${buildQuery({ q: query })}`} size="sm">
            More results and search options
          </Anchor>
        </>
      )}
    </QueryResult>
  );
}
