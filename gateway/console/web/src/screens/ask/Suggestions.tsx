import { useDebouncedValue } from "@mantine/hooks";
import { SearchService } from "@v1/search_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";

/** The `list` of the input that the suggestions complete. */
export const suggestionsId = "query-suggestions";

/** Titles, names and headings that complete what is being typed. Errors are left to the search. */
export function Suggestions({ kb, typed, user }: { kb: string; typed: string; user: string }): ReactNode {
  const [query] = useDebouncedValue(typed.slice(0, 100), 150);
  const request = { knowledgeBase: kb, query, asUser: user ? { user } : undefined };
  const { data } = useCallQuery(SearchService.method.suggest, request, { enabled: query.trim() !== "", retry: false });
  return (
    <datalist id={suggestionsId}>
      {data?.suggestions.map(({ text }) => (
        <option key={text} value={text} />
      ))}
    </datalist>
  );
}
