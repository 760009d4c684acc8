import { Button, Text } from "@mantine/core";
import { QualityService, type UnansweredQuestion } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { count } from "../../ui/format";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { buildQuery, useUrlParams } from "../../ui/urlParams";
import { AskLink, Row, Rows } from "./parts";

const { listUnansweredQuestions, deleteUnansweredQuestions } = QualityService.method;

export function Unanswered({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(listUnansweredQuestions, { knowledgeBase: kb });
  const [address, change] = useUrlParams();
  const dismissed = address.get("dismiss");
  return (
    <Section
      title="Unanswered queries"
      about="Queries from the last 30 days without a good result, most frequent first. Use them to find content gaps."
    >
      <QueryResult of={read}>
        {({ questions }) =>
          questions.length ? (
            <Rows>
              {questions.map((q) => (
                <Question key={q.query} kb={kb} question={q} onDismiss={() => change({ dismiss: q.query })} />
              ))}
            </Rows>
          ) : (
            <EmptyState title="No unanswered queries">
              A query is listed when its search has no hits or low confidence, the LLM finds no answer, or a user
              reports a missing answer.
            </EmptyState>
          )
        }
      </QueryResult>
      {dismissed && <Dismiss kb={kb} query={dismissed} onClose={() => change({ dismiss: "" }, { replace: true })} />}
    </Section>
  );
}

function Question({
  kb,
  question,
  onDismiss,
}: {
  kb: string;
  question: UnansweredQuestion;
  onDismiss(): void;
}): ReactNode {
  const { query, searches, reports, lastTime } = question;
  const about = (
    <>
      {searches > 0 && `${count(searches, "search", "searches")} · `}
      {reports > 0 && `${count(reports, "report")} · `}
      <RelativeTime time={lastTime} />
    </>
  );
  const actions = (
    <>
      <Button
        size="xs"
        variant="default"
        component={Link}
        to={`/kbs/${kb}/quality/questions${buildQuery({ edit: "new", q: query })}`}
      >
        Add as test question
      </Button>
      <Button size="xs" variant="default" aria-label={`Dismiss ${query}`} onClick={onDismiss}>
        Dismiss
      </Button>
    </>
  );
  return (
    <Row about={about} aside={actions}>
      <AskLink kb={kb} query={query} />
    </Row>
  );
}

function Dismiss({ kb, query, onClose }: { kb: string; query: string; onClose(): void }): ReactNode {
  const dismiss = useCallMutation(deleteUnansweredQuestions, listUnansweredQuestions);
  return (
    <Dialog
      title="Dismiss this query?"
      action="Dismiss"
      danger
      change={dismiss}
      onClose={onClose}
      onSubmit={() => dismiss.mutate({ knowledgeBase: kb, queries: [query] }, { onSuccess: onClose })}
    >
      <Text size="sm" className="written">
        “{query}” is removed from the list. It reappears if it goes unanswered again.
      </Text>
    </Dialog>
  );
}
