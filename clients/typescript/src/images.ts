import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Granary } from "./client.js";
import {
  type Citation,
  DocumentService,
  type GetImageRequestSchema,
  type GetImageResponse,
  type LocatePassageRequestSchema,
  type PageBox,
} from "./v1.js";

/** A part of a document: a hit or a citation. */
export type Passage = Pick<Citation, "document" | "version" | "start" | "end" | "page" | "figure">;

/** The longest side in pixels, a region of the page, and the user whose permissions apply. */
export type ImageOptions = Pick<MessageInitShape<typeof GetImageRequestSchema>, "maxSize" | "region" | "asUser">;

/** The user whose permissions apply. */
export type BoxesOptions = Pick<MessageInitShape<typeof LocatePassageRequestSchema>, "asUser">;

/** A PNG or JPEG file. In a browser, show it with `URL.createObjectURL(image.blob())`. */
export type Image = GetImageResponse & { blob(): Blob };

export async function getImage(
  granary: Granary,
  request: { name: string; version?: bigint; page?: number; figureId?: string },
  options: ImageOptions,
): Promise<Image> {
  const image = await granary.service(DocumentService).getImage({ ...options, ...request });
  const blob = () => new Blob([new Uint8Array(image.data)], { type: image.mediaType });
  return Object.defineProperty(image, "blob", { value: blob }) as Image;
}

export async function imageOf(granary: Granary, passage: Passage, options: ImageOptions): Promise<Image> {
  const { document: name, version, figure, page } = passage;
  if (!figure && !page) {
    throw new TypeError("the passage has neither a figure nor a page");
  }
  return getImage(granary, figure ? { name, version, figureId: figure.id } : { name, version, page }, options);
}

export async function boxesOf(granary: Granary, passage: Passage, options: BoxesOptions): Promise<PageBox[]> {
  const { document: name, version, start, end } = passage;
  return (await granary.service(DocumentService).locatePassage({ ...options, name, version, start, end })).boxes;
}
