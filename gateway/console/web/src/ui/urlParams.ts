import { useCallback } from "react";
import { navigate, useLocationProperty } from "wouter/use-browser-location";

export type ParamChanges = Record<string, string | number | bigint | undefined>;

/** Applies changes to a query string, and returns it with its "?". Empty values remove their parameters. */
export function buildQuery(changes: ParamChanges, before = ""): string {
  const params = new URLSearchParams(before);
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined || value === "") {
      params.delete(name);
    } else {
      params.set(name, String(value));
    }
  }
  return params.size ? `?${params}` : "";
}

/** Returns the URL's query parameters, and a function that changes some of them. */
export function useUrlParams(): [URLSearchParams, (changes: ParamChanges, how?: { replace: boolean }) => void] {
  const search = useLocationProperty(() => location.search);
  const change = useCallback((changes: ParamChanges, how?: { replace: boolean }) => {
    navigate(location.pathname + buildQuery(changes, location.search), how);
  }, []);
  return [new URLSearchParams(search), change];
}

/** Returns the console's path for knowledgeBases/{kb}/documents/{doc}, optionally at a location in it. */
export function documentPath(name: string, place: ParamChanges = {}): string {
  return name.replace(/^knowledgeBases/, "/kbs") + buildQuery(place);
}
