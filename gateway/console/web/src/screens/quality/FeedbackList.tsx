import { Badge, Button, Group, NativeSelect, Text } from "@mantine/core";
import { type Feedback, FeedbackKind, SearchService } from "@v1/search_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { documentPath, useUrlParams } from "../../ui/urlParams";
import { AskLink, Row, Rows, TextLink } from "./parts";
import { Ratings, ratingColour } from "./Ratings";
import { SharedAnswer } from "./SharedAnswer";

const kinds = [
  { value: "", label: "All feedback", kind: FeedbackKind.UNSPECIFIED },
  { value: "right", label: "Right", kind: FeedbackKind.RIGHT },
  { value: "wrong", label: "Wrong", kind: FeedbackKind.WRONG },
  { value: "missing", label: "Missing", kind: FeedbackKind.MISSING },
];

export function FeedbackList({ kb }: { kb: string }): ReactNode {
  const [address, change] = useUrlParams();
  const says = kinds.find(({ value }) => value === address.get("says"));
  const pageToken = address.get("page") ?? "";
  const read = useCallQuery(SearchService.method.listFeedback, {
    knowledgeBase: kb,
    kind: says?.kind,
    pageSize: 25,
    pageToken,
  });
  const next = read.data?.nextPageToken;
  const filter = (
    <NativeSelect
      aria-label="Kind"
      data={kinds.map(({ value, label }) => ({ value, label }))}
      value={says?.value ?? ""}
      onChange={(event) => change({ says: event.target.value, page: "" })}
    />
  );
  return (
    <Section title="Feedback" about="User feedback on search results and answers, newest first." actions={filter}>
      <Ratings kb={kb} />
      <QueryResult of={read}>
        {({ feedback }) =>
          feedback.length ? (
            <Rows>
              {feedback.map((said) => (
                <FeedbackRow key={said.id} kb={kb} said={said} />
              ))}
            </Rows>
          ) : (
            <EmptyState title={says ? "No feedback of this kind" : "No feedback yet"}>
              <TextLink to={`/kbs/${kb}/search`}>Run a search</TextLink> and mark the hits as relevant or not relevant.
            </EmptyState>
          )
        }
      </QueryResult>
      <Group gap="xs">
        {pageToken && (
          <Button variant="default" onClick={() => change({ page: "" })}>
            Newest
          </Button>
        )}
        {next && (
          <Button variant="default" onClick={() => change({ page: next })}>
            Older
          </Button>
        )}
      </Group>
    </Section>
  );
}

function FeedbackRow({ kb, said }: { kb: string; said: Feedback }): ReactNode {
  const about = (
    <>
      {said.principal} · <RelativeTime time={said.createTime} />
      {said.document && " · on "}
      {said.document && (
        <TextLink to={documentPath(said.document, { chunk: said.chunk })}>
          this {said.chunk === undefined ? "document" : "hit"}
        </TextLink>
      )}
    </>
  );
  const rating = (
    <Badge color={ratingColour(said.rating)}>
      {said.kind ? `${kinds.find(({ kind }) => kind === said.kind)?.label} · ` : ""}
      {said.rating} of 5
    </Badge>
  );
  return (
    <Row about={about} aside={rating}>
      {said.query.trim() ? <AskLink kb={kb} query={said.query} /> : <Text size="sm">No query</Text>}
      {said.comment && <Text size="sm">{said.comment}</Text>}
      {said.answerShared && <SharedAnswer kb={kb} feedbackId={said.id} />}
    </Row>
  );
}
