import { useCallback } from "react";
import { navigate, useLocationProperty } from "wouter/use-browser-location";

export type Changes = Record<string, string | number | bigint | undefined>;

/** Applies changes to a query string, and returns it with its "?". Empty values remove their parameters. */
export function queryOf(changes: Changes, before = ""): string {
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
export function useAddress(): [URLSearchParams, (changes: Changes, how?: { replace: boolean }) => void] {
  const search = useLocationProperty(() => location.search);
  const change = useCallback((changes: Changes, how?: { replace: boolean }) => {
    navigate(location.pathname + queryOf(changes, location.search), how);
  }, []);
  return [new URLSearchParams(search), change];
}

/** Returns the console's path for knowledgeBases/{kb}/documents/{doc}, optionally at a location in it. */
export function documentPath(name: string, place: Changes = {}): string {
  return name.replace(/^knowledgeBases/, "/kbs") + queryOf(place);
}
