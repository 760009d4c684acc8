import { NotFound } from "@granary/errors";
import { Anchor, Box, Paper } from "@mantine/core";
import type { WhoAmIResponse } from "@v1/access_pb";
import { AccessService } from "@v1/access_pb";
import { DocumentService } from "@v1/document_pb";
import { ListOrder } from "@v1/order_pb";
import { lazy, type ReactNode, Suspense } from "react";
import { Link } from "wouter";
import { useCallQuery } from "../../api/calls";
import { Page, Section } from "../../ui/Page";
import { EmptyState, ErrorAlert, QueryResult, Spinner } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { Add, type OnboardingKb } from "./Add";
import { Answers, Colleagues } from "./Team";

// The later steps load lazily, to keep the first screen's bundle small.
const Processing = lazy(() => import("./Processing"));
const Question = lazy(() => import("./Question"));
const Connect = lazy(() => import("./Connect"));

/**
 * The onboarding screen. Its progress is derived from the server's documents and the URL, so it survives a
 * reload.
 */
export default function Start(): ReactNode {
  const caller = useCallQuery(AccessService.method.whoAmI, {}, { staleTime: 300_000 });
  const place = caller.data && onboardingKbFor(caller.data);
  return (
    <Box maw={920} mx="auto">
      <Page title="Get started" about="Add a document, search it, get answers, and share it with colleagues and tools.">
        <QueryResult of={caller}>
          {() =>
            place ? (
              <Steps place={place} />
            ) : (
              <EmptyState title="You do not have permission to create a knowledge base">
                <Anchor component={Link} to="/kbs" inherit>
                  Open an existing knowledge base
                </Anchor>
              </EmptyState>
            )
          }
        </QueryResult>
      </Page>
    </Box>
  );
}

/**
 * Onboarding uses its own knowledge base, to keep the sample out of real ones. Its id includes the
 * workspace, because ids are unique across the tenant.
 */
function onboardingKbFor({ grants }: WhoAmIResponse): OnboardingKb | undefined {
  const [workspace] = grants
    .filter((g) => g.role !== "viewer" && !g.knowledgeBase)
    .map((g) => g.workspace)
    .sort();
  return workspace === undefined
    ? undefined
    : { workspace, kb: `first-steps-${workspace}`.slice(0, 63).replace(/-+$/, "") };
}

function Steps({ place }: { place: OnboardingKb }): ReactNode {
  const { kb } = place;
  const query = useUrlParams()[0].get("q") ?? "";
  const newest = useCallQuery(DocumentService.method.listDocuments, {
    parent: kb,
    pageSize: 5,
    order: ListOrder.NEWEST_FIRST,
  });
  const unmade = newest.error instanceof NotFound;
  const documents = (!unmade && newest.data?.documents) || [];
  const searchable = documents.filter((d) => d.chunkCount > 0 && (d.searchableVersion > 0 || d.keywordSearchable));
  const askable = searchable.length > 0 || (!unmade && Boolean(newest.data?.nextPageToken));
  return (
    <>
      <ErrorAlert error={!unmade && newest.error} retry={newest.refetch} />
      <Step title="1. Add a document" about={`Documents are added to ${kb}, a knowledge base for experiments.`}>
        <Add place={place} documents={documents} />
        <Suspense>{documents.length > 0 && <Processing kb={kb} documents={documents} />}</Suspense>
      </Step>
      <Step
        title="2. Run a search"
        about="Hybrid search combines semantic and keyword search. Each hit links to its passage in the document."
      >
        {askable && <Question kb={kb} query={query} documents={searchable} />}
      </Step>
      <Step
        title="3. Get answers"
        about="An LLM, such as OpenAI or a local Ollama, answers from your documents and cites them."
      >
        <Answers kb={askable ? kb : undefined} />
      </Step>
      <Step
        title="4. Invite your colleagues"
        about="Viewers get one page, on which they search and ask all that they may read."
      >
        <Colleagues />
      </Step>
      <Step
        title="5. Connect your tools"
        about="Create an API key and run the same search from your code or an AI assistant."
      >
        {askable && query && <Connect kb={kb} query={query} />}
      </Step>
    </>
  );
}

/** A step without children has not been reached yet, and is dimmed. */
function Step({ children, ...head }: { title: string; about: string; children: ReactNode }): ReactNode {
  return (
    <Paper p="md" bg={children ? undefined : "transparent"} c={children ? undefined : "dimmed"}>
      <Section {...head}>
        <Suspense fallback={<Spinner />}>{children}</Suspense>
      </Section>
    </Paper>
  );
}
