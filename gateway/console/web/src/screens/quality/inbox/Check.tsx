import { Alert, Button, Group, Paper, Stack, Text } from "@mantine/core";
import { useQueries } from "@tanstack/react-query";
import { DocumentService, DocumentState } from "@v1/document_pb";
import { type ReviewItem, ReviewState } from "@v1/quality_pb";
import { type ReactNode, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { useCaller } from "../../../api/caller";
import { api } from "../../../api/calls";
import { useDialog } from "../../../ui/forms";
import { Section } from "../../../ui/Page";
import { ErrorAlert } from "../../../ui/QueryResult";
import { buildQuery, documentPath } from "../../../ui/urlParams";
import { isPendingState } from "../../documents/filter";
import { TextLink } from "../parts";
import { Answer, citedPassages, Passages, type ShownAnswer } from "./Answer";
import { ResolveDialog } from "./ResolveDialog";
import type { Trial } from "./trial";

const pollMs = 1000;

interface Props {
  kb: string;
  item: ReviewItem;
  before?: ShownAnswer;
  trial: Trial;
  /** The names of the documents that the reviewer has added or replaced here. */
  changed: string[];
  mayRunTests: boolean;
}

/** Asks the question again once the changed documents are ready, compares the answers, and resolves the item. */
export function Check({ kb, item, before, trial, changed, mayRunTests }: Props): ReactNode {
  const hasLlm = useCaller()?.answersConfigured;
  const { dialog, open } = useDialog();
  const [isKept, setKept] = useState(false);
  const { documents, isWaiting } = useProcessing(changed);
  const isResolved = item.state === ReviewState.RESOLVED;

  // The repairs fill the screen, so one would seem to have had no effect.
  const nextStep = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (changed.length > 0) nextStep.current?.scrollIntoView({ block: "center" });
  }, [changed]);

  return (
    <Section
      title="Check and resolve"
      about="When the answer is right, keep the question as a test, so that you notice if it fails again."
    >
      <div role="status" hidden={documents.length === 0}>
        {documents.map(({ name, displayName, state }) => (
          <Text key={name} size="sm" className="written">
            <TextLink to={documentPath(name)}>{displayName}</TextLink> {describeState(state)}
          </Text>
        ))}
      </div>
      {trial.answer && <Comparison before={before} now={trial.answer} trial={trial} />}
      <Group gap="xs" ref={nextStep}>
        {item.question && hasLlm && (
          <Button
            variant={trial.turn ? "default" : "filled"}
            disabled={isWaiting}
            onClick={() => trial.ask(item.question)}
          >
            Ask again
          </Button>
        )}
        {item.question && !hasLlm && (
          <Button variant="default" component={Link} to={`/kbs/${kb}/search${buildQuery({ q: item.question })}`}>
            Search again
          </Button>
        )}
        <Button variant={trial.turn?.end && !isResolved ? "filled" : "default"} onClick={() => open("resolve")}>
          {item.state === ReviewState.OPEN ? "Resolve" : "Keep as a test"}
        </Button>
      </Group>
      {(isResolved || isKept) && (
        <Alert color="teal">
          {isResolved && "This question is resolved. It reopens if it goes wrong again. "}
          {isKept && "It is now a test question. "}
          {isKept && mayRunTests && (
            <TextLink to={`/kbs/${kb}/quality/runs?new=${hasLlm ? "answers" : "run"}`}>Run the tests</TextLink>
          )}
        </Alert>
      )}
      {dialog === "resolve" && (
        <ResolveDialog kb={kb} item={item} before={before} now={trial.answer} onDone={setKept} />
      )}
    </Section>
  );
}

/** Follows documents until they are processed. Until then, an answer would still come from the previous version. */
function useProcessing(names: string[]) {
  const reads = useQueries({
    queries: names.map((name) => ({
      queryKey: [DocumentService.method.getDocument.name, "processing", name],
      queryFn: async () => (await api(DocumentService).getDocument({ name })).document,
      refetchInterval: ({ state }: { state: { data?: { state: DocumentState }; error: unknown } }) =>
        !state.error && state.data && isPendingState(state.data.state) ? pollMs : false,
      gcTime: 0,
    })),
  });

  const documents = reads.flatMap(({ data, error }) => (data && !error ? data : []));
  const isWaiting = reads.some(({ isFetching }) => isFetching) || documents.some(({ state }) => isPendingState(state));
  return { documents, isWaiting };
}

function describeState(state: DocumentState): string {
  if (isPendingState(state)) return "is being processed. You can ask again when it is ready.";
  return state === DocumentState.READY ? "is ready." : "could not be processed. Open it to see why.";
}

function Comparison({
  before,
  now,
  trial: { turn },
}: {
  before?: ShownAnswer;
  now: ShownAnswer;
  trial: Trial;
}): ReactNode {
  return (
    <div className="quality-pair">
      {before && (
        <Paper p="md" role="group" aria-label="Before">
          <Text fw={600} mb="xs">
            Before
          </Text>
          <Answer answer={before} />
        </Paper>
      )}
      <Paper p="md" role="group" aria-label="Now" aria-live="polite" aria-busy={turn?.streaming}>
        <Stack gap="xs">
          <Text fw={600}>Now</Text>
          <Answer answer={now} />
          {turn?.streaming ? <Text size="sm">Writing the answer…</Text> : <Passages answer={now} />}
          {citedPassages(now).some(({ restricted }) => restricted) && (
            <Text size="sm">A cited document is restricted. Users who may not read it get a different answer.</Text>
          )}
          <ErrorAlert error={turn?.error} />
        </Stack>
      </Paper>
    </div>
  );
}
