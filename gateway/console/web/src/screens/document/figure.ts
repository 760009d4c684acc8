import type { Chunk, Document } from "@v1/document_pb";
import { nameOf } from "../../text/passage";
import type { FigureSource } from "../../ui/Figure";

/** Identifies the figure of a chunk of the searchable version. */
export function figureOf(document: Document, { figure, text }: Chunk): FigureSource {
  const name = nameOf({ ...document, document: document.name });
  return { document: document.name, version: document.searchableVersion, figureId: figure?.id ?? "", name, text };
}
