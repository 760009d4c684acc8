import { NotFound } from "@granary/errors";
import { Anchor, Box, Paper } from "@mantine/core";
import type { WhoAmIResponse } from "@v1/access_pb";
import { AccessService } from "@v1/access_pb";
import { DocumentService } from "@v1/document_pb";
import { ListOrder } from "@v1/order_pb";
import { lazy, type ReactNode, Suspense } from "react";
import { Link } from "wouter";
import { useRead } from "../../api/calls";
import { useAddress } from "../../ui/address";
import { Empty, Loaded, Problem, Waiting } from "../../ui/Loaded";
import { Page, Section } from "../../ui/Page";
import { Add, type Place } from "./Add";

// The later steps load lazily, to keep the first screen's bundle small.
const Processing = lazy(() => import("./Processing"));
const Question = lazy(() => import("./Question"));
const Connect = lazy(() => import("./Connect"));

/**
 * The onboarding screen. Its progress is derived from the server's documents and the URL, so it survives a
 * reload.
 */
export default function Start(): ReactNode {
  const caller = useRead(AccessService.method.whoAmI, {}, { staleTime: 300_000 });
  const place = caller.data && placeFor(caller.data);
  return (
    <Box maw={920} mx="auto">
      <Page title="Get started" about="Add a document, search it and connect your application.">
        <Loaded of={caller}>
          {() =>
            place ? (
              <Steps place={place} />
            ) : (
              <Empty title="You do not have permission to create a knowledge base">
                <Anchor component={Link} to="/kbs" inherit>
                  Open an existing knowledge base
                </Anchor>
              </Empty>
            )
          }
        </Loaded>
      </Page>
    </Box>
  );
}

/**
 * Onboarding uses its own knowledge base, to keep the sample out of real ones. Its id includes the
 * workspace, because ids are unique across the tenant.
 */
function placeFor({ grants }: WhoAmIResponse): Place | undefined {
  const [workspace] = grants
    .filter((g) => g.role !== "viewer" && !g.knowledgeBase)
    .map((g) => g.workspace)
    .sort();
  return workspace === undefined
    ? undefined
    : { workspace, kb: `first-steps-${workspace}`.slice(0, 63).replace(/-+$/, "") };
}

function Steps({ place }: { place: Place }): ReactNode {
  const { kb } = place;
  const query = useAddress()[0].get("q") ?? "";
  const newest = useRead(DocumentService.method.listDocuments, {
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
      <Problem error={!unmade && newest.error} retry={newest.refetch} />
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
        title="3. Connect your tools"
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
        <Suspense fallback={<Waiting />}>{children}</Suspense>
      </Section>
    </Paper>
  );
}
