import { errorOf, Unavailable } from "@granary/errors";
import { Button, Paper, Stack, Text } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import { DraftService, type DraftSource, type PreviewDraftResponse } from "@v1/draft_pb";
import type { ReactNode } from "react";
import { api } from "../../../api/calls";
import { offline } from "../../../api/connection";
import { clockRange } from "../../../text/time";
import { count } from "../../../ui/format";
import { EmptyState, QueryResult } from "../../../ui/QueryResult";
import { useChunking } from "./ChunkSizes";
import { labelOf } from "./Sources";

/** The chunks that a source would be cut into. */
export function Preview({ source }: { source: DraftSource }): ReactNode {
  const request = { name: source.name, chunking: useChunking(), pageSize: 30 };
  const read = useInfiniteQuery({
    queryKey: [DraftService.method.previewDraft.name, request],
    queryFn: ({ pageParam, signal }) =>
      api(DraftService).previewDraft({ ...request, pageToken: pageParam }, { signal }),
    initialPageParam: "",
    getNextPageParam: (page) => page.nextPageToken || undefined,
    retry: (_, error) => errorOf(error).reason === "DRAFT_READING" || (error instanceof Unavailable && offline.get()),
  });
  return (
    <Stack component="section" aria-label={`Chunks of ${labelOf(source)}`} gap="xs" flex={1} miw={0}>
      {source.warnings.length > 0 && (
        <Text size="sm" c="yellow">
          {source.warnings.join(" · ")}
        </Text>
      )}
      <QueryResult of={read}>
        {({ pages }) => pages.map((page) => <Chunks key={page.nextPageToken} page={page} />)}
      </QueryResult>
      {read.hasNextPage && (
        <Button variant="default" loading={read.isFetchingNextPage} onClick={() => read.fetchNextPage()}>
          Load more chunks
        </Button>
      )}
    </Stack>
  );
}

function Chunks({ page }: { page: PreviewDraftResponse }): ReactNode {
  if (!page.chunkCount) {
    return <EmptyState title="This source contains no text" />;
  }
  return page.chunks.map((chunk, index) => (
    <Paper key={chunk.ordinal} component="article" p="sm" className="written">
      <Text size="xs" c="dimmed" mb={4}>
        Chunk {count(chunk.ordinal + 1)} of {count(page.chunkCount)} · {count(page.wordCounts[index] ?? 0, "word")}
        {chunk.page > 0 && ` · page ${chunk.page}`}
        {chunk.time && ` · ${clockRange(chunk.time)}`}
        {chunk.figure && " · figure"}
        {chunk.headings.length > 0 && ` · ${chunk.headings.join(" › ")}`}
      </Text>
      <Text size="sm">{chunk.text}</Text>
    </Paper>
  ));
}
