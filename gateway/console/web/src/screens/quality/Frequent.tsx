import { Text } from "@mantine/core";
import { QualityService } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { useRead } from "../../api/calls";
import { count } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { When } from "../../ui/When";
import { AskLink, Row, Rows } from "./parts";

export function Frequent({ kb }: { kb: string }): ReactNode {
  const read = useRead(QualityService.method.listFrequentQueries, { knowledgeBase: kb });
  return (
    <Section
      title="Top queries"
      about="The most frequent searches and questions. A query leaves the list after 30 days without a search."
    >
      <Loaded of={read}>
        {({ queries }) =>
          queries.length ? (
            <Rows>
              {queries.map(({ query, searches, lastTime }) => (
                <Row
                  key={query}
                  about={<When time={lastTime} />}
                  aside={<Text size="sm">{count(searches, "search", "searches")}</Text>}
                >
                  <AskLink kb={kb} query={query} />
                </Row>
              ))}
            </Rows>
          ) : (
            <Empty title="No queries yet" />
          )
        }
      </Loaded>
    </Section>
  );
}
