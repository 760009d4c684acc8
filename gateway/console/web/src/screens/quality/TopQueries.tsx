import { Text } from "@mantine/core";
import { QualityService } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { count } from "../../ui/format";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { isLocked, Locked } from "./locked";
import { AskLink, Row, Rows } from "./parts";
import { When } from "./When";

export function TopQueries({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(QualityService.method.listFrequentQueries, { knowledgeBase: kb });
  if (isLocked(read.error)) return <Locked what="top queries" />;

  return (
    <Section
      title="Top queries"
      about="The most frequent searches and questions. Those of members appear once three of them have asked the same. A query leaves the list after 30 days without a search."
    >
      <QueryResult of={read}>
        {({ queries }) =>
          queries.length ? (
            <Rows>
              {queries.map(({ query, searches, lastTime }) => (
                <Row
                  key={query}
                  about={lastTime && <When time={lastTime} />}
                  aside={<Text size="sm">{count(searches, "search", "searches")}</Text>}
                >
                  <AskLink kb={kb} query={query} />
                </Row>
              ))}
            </Rows>
          ) : (
            <EmptyState title="No queries yet" />
          )
        }
      </QueryResult>
    </Section>
  );
}
