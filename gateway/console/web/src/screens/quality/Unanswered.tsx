import { Button, Text } from "@mantine/core";
import { QualityService, type UnansweredQuestion } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useChange, useRead } from "../../api/calls";
import { queryOf, useAddress } from "../../ui/address";
import { Dialog } from "../../ui/Dialog";
import { count } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { When } from "../../ui/When";
import { AskLink, Row, Rows } from "./parts";

const { listUnansweredQuestions, deleteUnansweredQuestions } = QualityService.method;

export function Unanswered({ kb }: { kb: string }): ReactNode {
  const read = useRead(listUnansweredQuestions, { knowledgeBase: kb });
  const [address, change] = useAddress();
  const dismissed = address.get("dismiss");
  return (
    <Section
      title="Questions that found nothing good"
      about="Of the last 30 days, the most frequent first. They show which documents are missing."
    >
      <Loaded of={read}>
        {({ questions }) =>
          questions.length ? (
            <Rows>
              {questions.map((q) => (
                <Question key={q.query} kb={kb} question={q} onDismiss={() => change({ dismiss: q.query })} />
              ))}
            </Rows>
          ) : (
            <Empty title="Nothing is unanswered">
              A question comes here when its search has no convincing hit, or somebody says that the answer is missing.
            </Empty>
          )
        }
      </Loaded>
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
      <When time={lastTime} />
    </>
  );
  const actions = (
    <>
      <Button
        size="xs"
        variant="default"
        component={Link}
        to={`/kbs/${kb}/quality/questions${queryOf({ edit: "new", q: query })}`}
      >
        Make a test question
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
  const dismiss = useChange(deleteUnansweredQuestions, listUnansweredQuestions);
  return (
    <Dialog
      title="Dismiss this question?"
      action="Dismiss"
      danger
      change={dismiss}
      onClose={onClose}
      onSubmit={() => dismiss.mutate({ knowledgeBase: kb, queries: [query] }, { onSuccess: onClose })}
    >
      <Text size="sm" className="written">
        “{query}” leaves the list. It comes back if it finds nothing good again.
      </Text>
    </Dialog>
  );
}
