import { DocumentService } from "@v1/document_pb";
import { type ReactNode, useCallback } from "react";
import { api, queryClient } from "../api/calls";
import { renderFigure } from "../text/figure";
import "../text/figure.css";

/** A figure of one version of a document. `name` and `text` are for its alternative text. */
export interface FigureSource {
  document: string;
  version: bigint;
  figureId: string;
  name: string;
  text: string;
}

/** Long enough that a hit and its citation share a picture, and short enough to notice a lost permission. */
const CACHE_MS = 60_000;

/** Renders a figure as plain DOM, for a place inside rendered Markdown. */
export function figureElement({ document, version, figureId, name, text }: FigureSource): HTMLElement {
  const load = (maxSize: number): Promise<Blob> =>
    queryClient.fetchQuery({
      queryKey: [DocumentService.method.getImage.name, document, String(version), figureId, maxSize],
      async queryFn() {
        const { data, mediaType } = await api(DocumentService).getImage({ name: document, version, figureId, maxSize });
        return new Blob([data as BlobPart], { type: mediaType });
      },
      staleTime: CACHE_MS,
      gcTime: CACHE_MS,
    });
  return renderFigure({ load, name, text });
}

/** The thumbnail of a figure, which a click enlarges. */
export function Figure({ document, version, figureId, name, text }: FigureSource): ReactNode {
  const render = useCallback(
    (box: HTMLElement | null) => box?.replaceChildren(figureElement({ document, version, figureId, name, text })),
    [document, version, figureId, name, text],
  );
  return <div ref={render} />;
}
