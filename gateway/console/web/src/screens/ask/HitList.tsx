import { timestampDate } from "@bufbuild/protobuf/wkt";
import { Anchor, Group, Paper, Stack, Text } from "@mantine/core";
import type { Hit } from "@v1/search_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { markEnd, markStart, unmarked } from "../../text/marks";
import { nameOf, trailOf, withoutHeadings } from "../../text/passage";
import { documentPath } from "../../ui/address";
import { FileIcon } from "../../ui/FileIcon";

/** Hits with their citations. `below` adds to the last line of each. */
export function HitList({ hits, below }: { hits: Hit[]; below?: (hit: Hit) => ReactNode }): ReactNode {
  return (
    <Stack gap="sm">
      {hits.map((hit, i) => (
        <Paper component="article" aria-label={`Hit ${i + 1}`} key={`${hit.document}#${hit.chunk}`} p="md">
          <Text className="written">
            <Text span c="dimmed">
              {i + 1}.{" "}
            </Text>
            <FileIcon mediaType={hit.mediaType} />
            <Anchor component={Link} to={citationPath(hit)} fw={600} underline="always">
              {nameOf(hit)}
              {hit.page > 0 && `, page ${hit.page}`}
            </Anchor>
            {/^https?:\/\//.test(hit.sourceUrl) && (
              <Anchor href={hit.sourceUrl} target="_blank" rel="noreferrer" size="xs" ml="sm" underline="always">
                Open in source
              </Anchor>
            )}
          </Text>
          <Text size="xs" c="dimmed" className="written">
            {trailOf(hit, nameOf(hit))}
          </Text>
          <Text size="sm" my="xs" maw="100ch" className="written" dir="auto">
            {highlighted(hit)}
          </Text>
          <Group justify="space-between" gap="xs">
            <Text size="xs" c="dimmed">
              <b>Score {hit.score.toFixed(3)}</b> · keyword {hit.parts?.keyword.toFixed(2)} (BM25{" "}
              {hit.parts?.bm25.toFixed(1)}){hit.parts?.hasVector && ` · semantic ${hit.parts.vector.toFixed(2)}`}
              {hit.parts?.recency !== undefined && ` · recency ×${hit.parts.recency.toFixed(2)}`}
              {hit.parts?.weight !== undefined && ` · weight ×${hit.parts.weight.toFixed(2)}`}
              {hit.documentTime && ` · dated ${timestampDate(hit.documentTime).toISOString().slice(0, 10)}`}
            </Text>
            {below?.(hit)}
          </Group>
        </Paper>
      ))}
    </Stack>
  );
}

function citationPath({ document, version, chunk, page, start, end }: Hit): string {
  return documentPath(document, { version, chunk, page: page || undefined, from: start, to: end });
}

/** Highlights count bytes of UTF-8. */
function highlighted(hit: Hit): ReactNode[] {
  const text = new TextEncoder().encode(hit.text);
  const decoder = new TextDecoder();
  const part = (from: number, to?: number): string => unmarked(decoder.decode(text.subarray(from, to)));
  let marked = "";
  let at = 0;
  for (const { start, end } of hit.highlights) {
    if (end > at) {
      marked += part(at, start) + markStart + part(Math.max(at, start), end) + markEnd;
      at = end;
    }
  }
  return withoutHeadings(marked + part(at), hit.headings)
    .split(/\uFDD0([^\uFDD1]*)\uFDD1/)
    .map((part, i) => (i % 2 ? <mark key={String(i)}>{part}</mark> : unmarked(part)));
}
