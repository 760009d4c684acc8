import { Button, Group, SimpleGrid, Stack, TextInput } from "@mantine/core";
import type { UseQueryResult } from "@tanstack/react-query";
import { type SearchRequest, type SearchResponse, SearchService } from "@v1/search_pb";
import { type ReactNode, useEffect, useState } from "react";
import { invalidate, useCallQuery } from "../../api/calls";
import { Facets } from "../../ui/Facets";
import { KbPage } from "../../ui/KbPage";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { buildQuery, type ParamChanges, useUrlParams } from "../../ui/urlParams";
import { SearchResults } from "./SearchResults";
import { SettingsFields } from "./SettingsFields";
import { Suggestions, suggestionsId } from "./Suggestions";
import { optionNames, requestFromUrl, type Side } from "./settings";

function useSearch(request: SearchRequest, enabled: boolean): UseQueryResult<SearchResponse> {
  return useCallQuery(SearchService.method.search, { ...request, explain: true }, { enabled, gcTime: 60_000 });
}

export default function Ask({ kb }: { kb: string }): ReactNode {
  const [address] = useUrlParams();
  const asked = Boolean(address.get("q"));
  const sides: Side[] = address.has("compare") ? ["", "b."] : [""];
  const first = useSearch(requestFromUrl(kb, address, ""), asked);
  const second = useSearch(requestFromUrl(kb, address, "b."), asked && sides.length > 1);
  return (
    <KbPage kb={kb}>
      {() => (
        <>
          <SearchForm kb={kb} sides={sides} />
          {asked ? (
            <SimpleGrid cols={{ base: 1, sm: sides.length }}>
              {sides.map((side) => (
                <Section key={side} title={sides.length === 1 ? "Results" : side ? "Results B" : "Results A"}>
                  <QueryResult of={side ? second : first}>
                    {(found) => (
                      <SearchResults
                        side={side}
                        request={requestFromUrl(kb, address, side)}
                        found={found}
                        other={sides.length > 1 ? (side ? first : second).data : undefined}
                      />
                    )}
                  </QueryResult>
                </Section>
              ))}
            </SimpleGrid>
          ) : (
            <EmptyState title="Search this knowledge base">
              Each hit links to its passage in the source document and shows how it was scored.
            </EmptyState>
          )}
        </>
      )}
    </KbPage>
  );
}

/** The search form. Edits stay in local state until they are submitted to the URL. */
function SearchForm({ kb, sides }: { kb: string; sides: Side[] }): ReactNode {
  const [address, go] = useUrlParams();
  const [typed, setTyped] = useState<ParamChanges>({});
  useEffect(() => {
    const forget = (): void => setTyped({});
    addEventListener("popstate", forget);
    return () => removeEventListener("popstate", forget);
  }, []);
  const shown = new URLSearchParams(buildQuery(typed, String(address)));
  const type = (more: ParamChanges): void => setTyped({ ...typed, ...more });
  function ask(more: ParamChanges = {}): void {
    const changes = { ...typed, ...more };
    if (buildQuery(changes, location.search) === buildQuery({}, location.search)) {
      void invalidate(SearchService.method.search);
    } else {
      go(changes);
    }
    setTyped({});
  }
  const unfolded = address.has("options");
  const changed = optionNames.filter((name) => shown.has(name)).length;
  const compare = {
    options: 1,
    compare: 1,
    "b.mode": shown.get("mode") === "keyword" ? "vector" : "keyword",
    "b.filter": shown.get("filter") ?? "",
    "b.user": shown.get("user") ?? "",
    "b.revision": shown.get("revision") ?? "",
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        ask();
      }}
    >
      <Stack gap="sm">
        <Group gap="xs">
          <TextInput
            aria-label="Query"
            placeholder="Enter a question or keywords"
            size="md"
            flex="1 1 160px"
            dir="auto"
            list={suggestionsId}
            autoComplete="off"
            required
            value={shown.get("q") ?? ""}
            onChange={(event) => type({ q: event.target.value })}
          />
          <Suggestions kb={kb} typed={String(typed.q ?? "")} user={shown.get("user") ?? ""} />
          <Button type="submit" size="md">
            Search
          </Button>
        </Group>
        <Group gap="xs" align="start">
          <Button
            size="compact-xs"
            variant={changed ? "light" : "subtle"}
            aria-expanded={unfolded}
            onClick={() => go({ options: unfolded ? "" : 1 }, { replace: true })}
          >
            Options{changed > 0 && ` (${changed} set)`}
          </Button>
          <Button size="compact-xs" variant="subtle" onClick={() => ask(sides.length > 1 ? { compare: "" } : compare)}>
            {sides.length > 1 ? "Stop comparing" : "Compare settings"}
          </Button>
          {sides.length === 1 && (
            <Facets
              kb={kb}
              filter={address.get("filter") ?? ""}
              query={address.get("q") ?? ""}
              user={address.get("user") ?? ""}
              onFilter={(filter) => go({ filter })}
            />
          )}
        </Group>
        {unfolded && (
          <SimpleGrid cols={{ base: 1, sm: sides.length }}>
            {sides.map((side) => (
              <SettingsFields
                key={side}
                kb={kb}
                side={side}
                named={sides.length > 1}
                values={shown}
                onType={type}
                onChoose={ask}
              />
            ))}
          </SimpleGrid>
        )}
      </Stack>
    </form>
  );
}
