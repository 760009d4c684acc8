import { Button, Group, Stack, Text, TextInput } from "@mantine/core";
import { type Hit, SearchService } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useCallQuery } from "../../../api/calls";
import { fieldValue } from "../../../ui/forms";
import { QueryResult } from "../../../ui/QueryResult";
import { Prose, TextLink } from "../parts";
import { type ShownAnswer, Source } from "./Answer";

const maxHits = 3;

interface Props {
  kb: string;
  answer?: ShownAnswer;
  onVerify(source: Hit): void;
}

/** Searches in the reviewer's words, and says of each passage whether the LLM had got it. */
export function FindPassage({ kb, answer, onVerify }: Props): ReactNode {
  const [query, setQuery] = useState("");
  const request = { knowledgeBase: kb, query, trial: true, retrieval: { topN: maxHits } };
  const read = useCallQuery(SearchService.method.search, request, { enabled: query !== "" });

  const passage = (hit: Hit): ReactNode => (
    <Stack key={`${hit.document} ${hit.chunk}`} gap={4} mt="xs">
      <Text size="sm" className="written">
        <b>
          <Source hit={hit} />
        </b>{" "}
        {answer && explain(hit, answer)}
        {hit.restricted && " The document is restricted, so check that the user may read it."}
      </Text>
      <Prose text={hit.text} mediaType={hit.mediaType} />
      <Button size="xs" variant="default" w="fit-content" onClick={() => onVerify(hit)}>
        Answer from this passage
      </Button>
    </Stack>
  );

  return (
    <>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          setQuery(fieldValue(new FormData(event.currentTarget), "words"));
        }}
      >
        <Group gap="xs" align="end">
          <TextInput name="words" label="Words that the document uses" size="xs" flex="1 1 180px" maw={420} />
          <Button type="submit" size="xs" variant="default">
            Find the passage
          </Button>
        </Group>
      </form>
      {query && (
        <QueryResult of={read}>
          {({ hits, doubtful }) => (
            <>
              {(doubtful || hits.length === 0) && (
                <Text size="sm">No passage matches well. Try other words, or add the topic below.</Text>
              )}
              {hits.map(passage)}
              <Text size="sm" c="dimmed">
                If users often have another word for the same thing, an admin can add a synonym in the{" "}
                <TextLink to={`/kbs/${kb}/settings`}>settings</TextLink>.
              </Text>
            </>
          )}
        </QueryResult>
      )}
    </>
  );
}

function explain(hit: Hit, { passages, changedDocuments }: ShownAnswer): string {
  if (changedDocuments?.includes(hit.document)) return "This document has changed since the answer.";

  // Neighbouring chunks overlap at their ends.
  const middle = (hit.start + hit.end) / 2n;
  const wasRead = passages.some(
    ({ document, start, end }) => document === hit.document && start <= middle && middle < end,
  );
  return wasRead
    ? "The LLM read this passage. If it has the answer, the LLM overlooked it, and a verified answer helps too."
    : "The LLM did not get this passage: the search for the question missed it.";
}
