import { Button, Text } from "@mantine/core";
import { QualityService, type TestQuestion } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { nameOf } from "../../ui/DocumentChoice";
import { Section } from "../../ui/Page";
import { EmptyState, ErrorAlert, QueryResult } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { isLocked, Locked } from "./locked";
import { AskLink, Row, Rows, TextLink } from "./parts";
import { QuestionForm } from "./QuestionForm";

const { listTestQuestions, suggestTestQuestions, setTestQuestions, deleteTestQuestions } = QualityService.method;

export function Questions({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(listTestQuestions, { knowledgeBase: kb });
  const [address, change] = useUrlParams();
  if (isLocked(read.error)) return <Locked what="test questions" />;

  const questions = read.data?.questions ?? [];
  const [edited, deleted] = ["edit", "delete"].map((name) => questions.find(({ id }) => id === address.get(name)));
  const close = (): void => change({ edit: "", q: "", delete: "" }, { replace: true });
  const actions = (
    <>
      <Button variant="default" onClick={() => change({ edit: "new" })}>
        New question
      </Button>
      {questions.length > 0 && (
        <Button component={Link} to={`/kbs/${kb}/quality/runs`}>
          Run the tests
        </Button>
      )}
    </>
  );
  return (
    <>
      <Section
        title="Test questions"
        about="Questions with known answers, which test the search and the LLM."
        actions={actions}
      >
        <QueryResult of={read}>
          {() =>
            questions.length ? (
              <Rows>
                {questions.map((q) => (
                  <Question
                    key={q.id}
                    kb={kb}
                    question={q}
                    actions={{ Edit: () => change({ edit: q.id }), Delete: () => change({ delete: q.id }) }}
                  />
                ))}
              </Rows>
            ) : (
              <EmptyState title="No test questions yet">
                Create one, or <TextLink to={`/kbs/${kb}/search`}>run a search</TextLink> and mark a hit as relevant to
                get a suggestion.
              </EmptyState>
            )
          }
        </QueryResult>
      </Section>
      <Suggested kb={kb} />
      {(edited || address.get("edit") === "new") && (
        <QuestionForm kb={kb} question={edited} query={address.get("q") ?? ""} onClose={close} />
      )}
      {deleted && <Delete kb={kb} question={deleted} onClose={close} />}
    </>
  );
}

function Suggested({ kb }: { kb: string }): ReactNode {
  const read = useCallQuery(suggestTestQuestions, { knowledgeBase: kb });
  const set = useCallMutation(setTestQuestions, listTestQuestions, suggestTestQuestions);
  const all = read.data?.questions ?? [];
  const add = (questions: TestQuestion[]): void => set.mutate({ knowledgeBase: kb, questions });
  if (!all.length) {
    return <ErrorAlert error={read.error} retry={read.refetch} />;
  }
  return (
    <Section
      title="Suggested from feedback"
      about="Users marked these results as relevant."
      actions={
        <Button variant="light" loading={set.isPending} onClick={() => add(all)}>
          Add all
        </Button>
      }
    >
      <ErrorAlert error={set.error} />
      <Rows>
        {all.map((q) => (
          <Question key={q.query} kb={kb} question={q} actions={{ Add: () => add([q]) }} />
        ))}
      </Rows>
    </Section>
  );
}

function Question({
  kb,
  question,
  actions,
}: {
  kb: string;
  question: TestQuestion;
  actions: Record<string, () => void>;
}): ReactNode {
  const { query, documents, phrase } = question;
  const about = `Expects ${phrase && `“${phrase}” in `}${documents.map(nameOf).join(" or ") || "any document"}`;
  const buttons = Object.entries(actions).map(([name, act]) => (
    <Button key={name} size="xs" variant="default" aria-label={`${name} ${query}`} onClick={act}>
      {name}
    </Button>
  ));
  return (
    <Row about={about} aside={buttons}>
      <AskLink kb={kb} query={query} />
    </Row>
  );
}

function Delete({ kb, question, onClose }: { kb: string; question: TestQuestion; onClose(): void }): ReactNode {
  const remove = useCallMutation(deleteTestQuestions, listTestQuestions, suggestTestQuestions);
  return (
    <Dialog
      title="Delete this test question?"
      action="Delete"
      danger
      change={remove}
      onClose={onClose}
      onSubmit={() => remove.mutate({ knowledgeBase: kb, ids: [question.id] }, { onSuccess: onClose })}
    >
      <Text size="sm" className="written">
        “{question.query}” is excluded from future runs. Earlier runs keep their results.
      </Text>
    </Dialog>
  );
}
