import { timestampDate } from "@bufbuild/protobuf/wkt";
import { Anchor, Group, Paper, Stack, Text } from "@mantine/core";
import type { Hit } from "@v1/search_pb";
import { type ReactNode, useCallback } from "react";
import { Link } from "wouter";
import { renderMarked } from "../../text/excerpt";
import { markedText } from "../../text/marks";
import "../../text/prose.css";
import { nameOf, trailOf, withoutHeadings } from "../../text/passage";
import { clockRange, type TimeRange } from "../../text/time";
import { Figure } from "../../ui/Figure";
import { FileIcon } from "../../ui/FileIcon";
import { Restricted } from "../../ui/Restricted";
import { documentPath } from "../../ui/urlParams";
import { Verified } from "../../ui/Verified";

/** Lists hits with their citations. `below` renders extra content in the last line of each. */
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
              {placeOf(hit)}
            </Anchor>
            {hit.restricted && <Restricted />}
            {hit.verified && <Verified />}
            {/^https?:\/\//.test(hit.sourceUrl) && (
              <Anchor href={hit.sourceUrl} target="_blank" rel="noreferrer" size="xs" ml="sm" underline="always">
                Open in source
              </Anchor>
            )}
          </Text>
          <Text size="xs" c="dimmed" className="written">
            {trailOf(hit, nameOf(hit))}
          </Text>
          <Passage hit={hit} />
          <Group justify="space-between" gap="xs">
            <Text size="xs" c="dimmed">
              <b>Score {hit.score.toFixed(3)}</b> · keyword {hit.parts?.keyword.toFixed(2)} (BM25{" "}
              {hit.parts?.bm25.toFixed(1)}){hit.parts?.hasVector && ` · semantic ${hit.parts.vector.toFixed(2)}`}
              {!!hit.parts?.document && ` · document ${hit.parts.document.toFixed(2)}`}
              {hit.parts?.recency !== undefined && ` · recency ×${hit.parts.recency.toFixed(2)}`}
              {hit.parts?.weight !== undefined && ` · weight ×${hit.parts.weight.toFixed(2)}`}
              {hit.parts?.popularity !== undefined && ` · popularity ×${hit.parts.popularity.toFixed(2)}`}
              {hit.group && ` · group ${hit.group}`}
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

/** Returns the page or the time of a hit, to follow its name. */
export function placeOf(hit: Hit, time: TimeRange | undefined = hit.time): string {
  if (time) return `, ${clockRange(time)}`;
  return hit.page > 0 ? `, page ${hit.page}` : "";
}

/** The figure of a hit, if it has one. */
export function HitFigure({ hit }: { hit: Hit }): ReactNode {
  const { document, version, figure, text } = hit;
  return figure && <Figure document={document} version={version} figureId={figure.id} name={nameOf(hit)} text={text} />;
}

/** What stands for a figure without a caption or labels in the extracted text. */
const figureMarker = /^\[\uFDD0?Figure\uFDD1?\]$/m;

/** The figure and the text of a hit, with the words of the query marked. */
export function Passage({ hit }: { hit: Hit }): ReactNode {
  const render = useCallback(
    (box: HTMLElement | null) => {
      const text = withoutHeadings(markedText(hit), hit.headings);
      box?.replaceChildren(renderMarked(hit.figure ? text.replace(figureMarker, "") : text, hit.mediaType));
    },
    [hit],
  );
  return (
    <>
      <HitFigure hit={hit} />
      <Text ref={render} component="div" size="sm" my="xs" maw="100ch" />
    </>
  );
}
