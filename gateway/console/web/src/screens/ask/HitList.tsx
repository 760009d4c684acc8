import { Anchor, Group, Paper, Stack, Text } from "@mantine/core";
import type { Hit } from "@v1/search_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { documentPath } from "../../ui/address";
import { idOf } from "../../ui/format";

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
            <Anchor component={Link} to={citationPath(hit)} fw={600} underline="always">
              {hit.displayName || hit.title || idOf(hit.document)}
              {hit.page > 0 && `, page ${hit.page}`}
            </Anchor>
          </Text>
          <Text size="xs" c="dimmed" className="written">
            {hit.headings.join(" › ")}
          </Text>
          <Text size="sm" my="xs" maw="100ch" className="written" dir="auto">
            {highlighted(hit)}
          </Text>
          <Group justify="space-between" gap="xs">
            <Text size="xs" c="dimmed">
              <b>Score {hit.score.toFixed(3)}</b> · keyword {hit.parts?.keyword.toFixed(2)} (BM25{" "}
              {hit.parts?.bm25.toFixed(1)}){hit.parts?.hasVector && ` · semantic ${hit.parts.vector.toFixed(2)}`}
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
  const parts: ReactNode[] = [];
  let at = 0;
  for (const { start, end } of hit.highlights) {
    if (end > at) {
      parts.push(
        decoder.decode(text.subarray(at, start)),
        <mark key={end}>{decoder.decode(text.subarray(Math.max(at, start), end))}</mark>,
      );
      at = end;
    }
  }
  return [...parts, decoder.decode(text.subarray(at))];
}
