import type { MessageInitShape } from "@bufbuild/protobuf";
import { Button, Group, Paper, Text, TextInput } from "@mantine/core";
import {
  FeedbackKind,
  type FeedbackSchema,
  type Hit,
  type SearchedKnowledgeBase,
  type SearchRequest,
  SearchService,
} from "@v1/search_pb";
import { type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { kbOf } from "../../ui/format";
import { ErrorAlert } from "../../ui/QueryResult";
import { primaryKb } from "./settings";

type FeedbackInit = MessageInitShape<typeof FeedbackSchema>;

/**
 * Returns the knowledge base with the best hit among those that contributed, if any did. Its editors can read
 * feedback, so no other may get the question.
 */
export function contributorOf(hits: Hit[], searched: SearchedKnowledgeBase[] = []): string | undefined {
  const contributors = searched.filter((each) => each.contributed).map((each) => kbOf(each.knowledgeBase));
  return hits.map((hit) => kbOf(hit.document)).find((kb) => contributors.includes(kb));
}

export function HitFeedback({ request, hit }: { request: SearchRequest; hit: Hit }): ReactNode {
  const about = { query: request.query, document: hit.document, chunk: hit.chunk };
  return (
    <FeedbackButtons
      kb={hit.document.split("/")[1] ?? ""}
      choices={[
        ["Relevant", { ...about, kind: FeedbackKind.RIGHT }],
        ["Not relevant", { ...about, kind: FeedbackKind.WRONG }],
      ]}
    />
  );
}

export function AnswerFeedback({ request }: { request: SearchRequest }): ReactNode {
  const [comment, setComment] = useState("");
  const about = { query: request.query, comment };
  const ratings = [1, 2, 3, 4, 5].map((rating): [string, FeedbackInit] => [String(rating), { ...about, rating }]);
  return (
    <Paper p="md" role="group" aria-label="Rate these results">
      <Text size="sm" mb="xs">
        Rate these results from 1 (bad) to 5 (good), or report that the answer is missing.
      </Text>
      <Group gap="xs">
        <TextInput
          size="xs"
          flex="1 1 200px"
          aria-label="Comment"
          placeholder="Comment (optional)"
          maxLength={1000}
          value={comment}
          onChange={(event) => setComment(event.target.value)}
        />
        <FeedbackButtons
          kb={primaryKb(request)}
          choices={[...ratings, ["Missing", { ...about, kind: FeedbackKind.MISSING }]]}
        />
      </Group>
    </Paper>
  );
}

/** Buttons that each send one piece of feedback. A second click sends no duplicate. */
function FeedbackButtons({ kb, choices }: { kb: string; choices: [label: string, said: FeedbackInit][] }): ReactNode {
  const give = useCallMutation(SearchService.method.giveFeedback, SearchService.method.listFeedback);
  return (
    <Group gap={4}>
      {choices.map(([label, feedback]) => {
        const said = give.isSuccess && JSON.stringify(give.variables.feedback) === JSON.stringify(feedback);
        return (
          <Button
            key={label}
            size="xs"
            variant={said ? "filled" : "default"}
            aria-pressed={said}
            onClick={() => said || give.isPending || give.mutate({ knowledgeBase: kb, feedback })}
          >
            {label}
          </Button>
        );
      })}
      <ErrorAlert error={give.error} />
    </Group>
  );
}
