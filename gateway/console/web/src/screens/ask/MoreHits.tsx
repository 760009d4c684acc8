import { Button, Text } from "@mantine/core";
import { type Hit, type SearchRequest, type SearchResponse, SearchService } from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { ErrorAlert } from "../../ui/QueryResult";

interface Props {
  request: SearchRequest;
  first: SearchResponse;
  children(hits: Hit[]): ReactNode;
}

/** Shows the hits of a search, and appends its further pages on request. */
export function MoreHits({ request, first, children }: Props): ReactNode {
  const [loaded, setLoaded] = useState([first]);
  const next = useCallMutation(SearchService.method.search);
  const pages = loaded[0] === first ? loaded : [first];
  const last = pages.at(-1) ?? first;
  const load = (): void =>
    next.mutate({ ...request, pageToken: last.nextPageToken }, { onSuccess: (page) => setLoaded([...pages, page]) });
  return (
    <>
      {children(pages.flatMap((page) => page.hits))}
      {last.message !== first.message && <Text size="sm">{last.message}</Text>}
      {last.nextPageToken && (
        <Button variant="default" loading={next.isPending} onClick={load}>
          More results
        </Button>
      )}
      <ErrorAlert error={next.error} />
    </>
  );
}
