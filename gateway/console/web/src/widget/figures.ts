import { renderFigure } from "../text/figure";
import { titleOf } from "../text/passage";
import type { Api, Hit } from "./api";
import type { Labels } from "./labels";

/** Results are rendered again for each key, so their pictures are cached for this long. */
const cacheMs = 60_000;

/** The pictures that each client has requested, by request. */
const caches = new WeakMap<Api, Map<string, Promise<Blob>>>();

async function fetchPicture(api: Api, request: object): Promise<Blob> {
  const { data = "" } = await api.call<{ data?: string }>("DocumentService/GetImage", request);
  return new Blob([Uint8Array.from(atob(data), (byte) => byte.charCodeAt(0))]);
}

async function cachedPicture(api: Api, request: object): Promise<Blob> {
  const cache = caches.get(api) ?? new Map<string, Promise<Blob>>();
  caches.set(api, cache);

  // The token of a client can change to that of another user.
  const { tenant, subject } = await api.identity();
  const key = JSON.stringify([tenant, subject, request]);
  let picture = cache.get(key);
  if (!picture) {
    picture = fetchPicture(api, request);
    cache.set(key, picture);
    picture.then(
      () => setTimeout(() => cache.delete(key), cacheMs),
      () => cache.delete(key),
    );
  }
  return picture;
}

/** Renders the figure of a hit, if it has one. A passive one has no buttons. */
export function figureOf(
  { api, labels }: { api: Api; labels: Labels },
  hit: Hit,
  passive = false,
): HTMLElement | undefined {
  const { document: name, version, figure, text } = hit;
  if (!figure) return undefined;
  const load = (maxSize: number): Promise<Blob> => cachedPicture(api, { name, version, figureId: figure.id, maxSize });
  return renderFigure({ load, name: titleOf(hit), text, labels, passive });
}
