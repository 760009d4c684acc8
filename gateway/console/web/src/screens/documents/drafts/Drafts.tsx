import { Anchor, Button, Paper, Text, TextInput } from "@mantine/core";
import { DraftService } from "@v1/draft_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCallMutation, useCallQuery } from "../../../api/calls";
import { Dialog } from "../../../ui/Dialog";
import { bytes, count, idOf } from "../../../ui/format";
import { Section } from "../../../ui/Page";
import { EmptyState, QueryResult } from "../../../ui/QueryResult";
import { RelativeTime } from "../../../ui/RelativeTime";
import { useUrlParams } from "../../../ui/urlParams";
import { DraftDetail } from "./DraftDetail";

const { createDraft, listDrafts } = DraftService.method;

export default function Drafts({ kb, uid }: { kb: string; uid: string }): ReactNode {
  const [address] = useUrlParams();
  const id = address.get("draft");
  return (
    <>
      <Anchor component={Link} size="sm" mr="auto" to={`/kbs/${kb}/documents${id ? "?drafts=1" : ""}`}>
        ← All {id ? "drafts" : "documents"}
      </Anchor>
      {id ? (
        <DraftDetail key={id} kb={kb} uid={uid} name={`knowledgeBases/${kb}/drafts/${id}`} />
      ) : (
        <AllDrafts kb={kb} />
      )}
    </>
  );
}

function AllDrafts({ kb }: { kb: string }): ReactNode {
  const [address, change] = useUrlParams();
  const read = useCallQuery(listDrafts, { parent: kb }, { gcTime: 0 });
  return (
    <Section
      title="Drafts"
      about="Preview how files and web pages will be chunked before you add them."
      actions={read.data && <Button onClick={() => change({ do: "new" }, { replace: true })}>New draft</Button>}
    >
      <QueryResult of={read}>
        {({ drafts }) =>
          drafts.length ? (
            <div className="cards">
              {drafts.map((draft) => (
                <Paper key={draft.name} p="md" className="written">
                  <Anchor component={Link} fw={600} to={`/kbs/${kb}/documents?draft=${idOf(draft.name)}`}>
                    {draft.displayName || idOf(draft.name)}
                  </Anchor>
                  <Text size="sm" c="dimmed">
                    {count(draft.sourceCount, "source")} · {bytes(draft.sizeBytes)} · expires{" "}
                    <RelativeTime time={draft.expireTime} />
                  </Text>
                </Paper>
              ))}
            </div>
          ) : (
            <EmptyState title="No drafts">A draft is not searchable until you add it to the knowledge base.</EmptyState>
          )
        }
      </QueryResult>
      {address.get("do") === "new" && <NewDraft kb={kb} />}
    </Section>
  );
}

function NewDraft({ kb }: { kb: string }): ReactNode {
  const [, change] = useUrlParams();
  const creation = useCallMutation(createDraft);
  function create(form: FormData): void {
    creation.mutate(
      { parent: kb, displayName: String(form.get("name")) },
      { onSuccess: ({ draft }) => change({ do: "", drafts: "", draft: idOf(draft?.name ?? "") }, { replace: true }) },
    );
  }
  return (
    <Dialog
      title="New draft"
      action="Create"
      change={creation}
      onSubmit={create}
      onClose={() => change({ do: "" }, { replace: true })}
    >
      <TextInput name="name" label="Name" description="Optional" maxLength={200} data-autofocus />
    </Dialog>
  );
}
