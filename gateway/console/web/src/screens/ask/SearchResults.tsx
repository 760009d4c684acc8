import { Alert, Badge, Group, Paper, Stack } from "@mantine/core";
import type { Hit, SearchRequest, SearchResponse } from "@v1/search_pb";
import type { ReactNode } from "react";
import { Copyable } from "../../ui/Copyable";
import { count } from "../../ui/format";
import { EmptyState } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { Corrections } from "./Corrections";
import { AnswerFeedback, HitFeedback } from "./Feedback";
import { HitList } from "./HitList";
import { MoreHits } from "./MoreHits";
import { SearchExplanation } from "./SearchExplanation";
import type { Side } from "./settings";
import { asCurl, asMcp, asPython } from "./snippets";

interface Props {
  side: Side;
  request: SearchRequest;
  found: SearchResponse;
  /** The results of the other side, in a comparison. */
  other?: SearchResponse;
}

export function SearchResults({ side, request, found, other }: Props): ReactNode {
  const coming = (found.onTheWay?.notFound ?? 0) + (found.onTheWay?.foundByWords ?? 0);
  const note =
    found.message ||
    (found.doubtful && "Low confidence: no result appears to answer this query. These are the closest matches.");
  function elsewhere(hit: Hit): ReactNode {
    const rank = 1 + (other?.hits.findIndex((o) => o.document === hit.document && o.chunk === hit.chunk) ?? -1);
    return (
      other && (
        <Badge color={rank ? "gray" : "violet"}>{rank ? `Rank ${rank} in ${side ? "A" : "B"}` : "Only here"}</Badge>
      )
    );
  }
  return (
    <Stack key={request.query} gap="sm">
      <Corrections found={found} />
      {note && (
        <Alert color="yellow" role="status">
          {note}
        </Alert>
      )}
      {coming > 0 && (
        <Alert color="blue" role="status">
          Still being processed: {count(coming, "document")}.
        </Alert>
      )}
      {found.hits.length === 0 && (
        <EmptyState title="No results">Try a different query or search mode, or remove the filter.</EmptyState>
      )}
      <MoreHits request={request} first={found}>
        {(hits) => (
          <HitList
            hits={hits}
            below={(hit) => (
              <Group gap="xs">
                {found.knowledgeBases.length > 1 && <Badge color="gray">{hit.document.split("/")[1]}</Badge>}
                {elsewhere(hit)}
                <HitFeedback request={request} hit={hit} />
              </Group>
            )}
          />
        )}
      </MoreHits>
      <AnswerFeedback request={request} />
      <Paper px="md" py="xs">
        <Collapsible name={`${side}how`} title="Query plan">
          <SearchExplanation found={found} />
        </Collapsible>
        <Collapsible name={`${side}copy`} title="Copy as curl, Python or MCP">
          <Copyable label="curl" text={asCurl(request)} />
          <Copyable label="Python" text={asPython(request)} />
          <Copyable label="MCP" text={asMcp(request)} />
        </Collapsible>
      </Paper>
    </Stack>
  );
}

/** A collapsible section that is open while the URL has the parameter `name`. */
function Collapsible({ name, title, children }: { name: string; title: string; children: ReactNode }): ReactNode {
  const [address, go] = useUrlParams();
  const open = address.has(name);
  return (
    <details open={open} onToggle={(event) => go({ [name]: event.currentTarget.open ? 1 : "" }, { replace: true })}>
      <summary>{title}</summary>
      {open && (
        <Stack gap="sm" py="xs">
          {children}
        </Stack>
      )}
    </details>
  );
}
