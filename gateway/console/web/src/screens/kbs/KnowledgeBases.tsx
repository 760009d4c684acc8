import { Anchor, Button, Group } from "@mantine/core";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { LimitBars } from "../../ui/LimitBars";
import { LimitWarning } from "../../ui/LimitWarning";
import { Page, Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { CreateKb, DeleteKb } from "./dialogs";
import { isBusy, KbCard } from "./KbCard";

const pageSize = 12;

export default function KnowledgeBases(): ReactNode {
  const [address, go] = useUrlParams();
  const pageToken = address.get("page") ?? "";
  const doomed = address.get("delete");
  const mayCreate = useHasRole("editor", "anywhere");
  const list = useCallQuery(
    KnowledgeBaseService.method.listKnowledgeBases,
    { full: true, pageSize, pageToken },
    { refetchInterval: ({ state }) => (state.data?.knowledgeBases.some(isBusy) ? 15_000 : false) },
  );
  const next = list.data?.nextPageToken;
  return (
    <Page
      title="Knowledge bases"
      actions={mayCreate && <Button onClick={() => go({ new: 1 })}>New knowledge base</Button>}
    >
      <LimitWarning />
      <QueryResult of={list}>
        {({ knowledgeBases }) =>
          knowledgeBases.length ? (
            <div className="cards">
              {knowledgeBases.map((base) => (
                <KbCard key={base.name} base={base} onDelete={(id) => go({ delete: id })} />
              ))}
            </div>
          ) : (
            <EmptyState title="No knowledge bases">
              {mayCreate ? (
                <Anchor component={Link} to="/start" inherit>
                  Add a document and run your first search
                </Anchor>
              ) : (
                "Ask an admin for access to a knowledge base."
              )}
            </EmptyState>
          )
        }
      </QueryResult>
      <Group justify="center" gap="xs">
        {pageToken && (
          <Button variant="default" onClick={() => go({ page: "" })}>
            First page
          </Button>
        )}
        {next && (
          <Button variant="default" onClick={() => go({ page: next })}>
            Next page
          </Button>
        )}
      </Group>
      <Section title="Quotas and rate limits">
        <LimitBars />
      </Section>
      {address.has("new") && <CreateKb onClose={() => go({ new: "" })} />}
      {doomed && <DeleteKb id={doomed} onClose={() => go({ delete: "" }, { replace: true })} />}
    </Page>
  );
}
