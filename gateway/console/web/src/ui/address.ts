import { useCallback } from "react";
import { navigate, useLocationProperty } from "wouter/use-browser-location";

export type Changes = Record<string, string | number | bigint | undefined>;

/** A query with these changes, and its question mark. What is empty is left out. */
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

/** The query of the page's address, and what changes parts of it. */
export function useAddress(): [URLSearchParams, (changes: Changes, how?: { replace: boolean }) => void] {
  const search = useLocationProperty(() => location.search);
  const change = useCallback((changes: Changes, how?: { replace: boolean }) => {
    navigate(location.pathname + queryOf(changes, location.search), how);
  }, []);
  return [new URLSearchParams(search), change];
}

/** Where the console shows knowledgeBases/{kb}/documents/{doc}, or a place in it. */
export function documentPath(name: string, place: Changes = {}): string {
  return name.replace(/^knowledgeBases/, "/kbs") + queryOf(place);
}
