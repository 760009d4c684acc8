import { Anchor, Button, Paper, Text, TextInput } from "@mantine/core";
import { DraftService } from "@v1/draft_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useChange, useRead } from "../../../api/calls";
import { useAddress } from "../../../ui/address";
import { Dialog } from "../../../ui/Dialog";
import { bytes, count, idOf } from "../../../ui/format";
import { Empty, Loaded } from "../../../ui/Loaded";
import { Section } from "../../../ui/Page";
import { When } from "../../../ui/When";
import { OneDraft } from "./OneDraft";

const { createDraft, listDrafts } = DraftService.method;

export default function Drafts({ kb }: { kb: string }): ReactNode {
  const [address] = useAddress();
  const id = address.get("draft");
  return (
    <>
      <Anchor component={Link} size="sm" mr="auto" to={`/kbs/${kb}/documents${id ? "?drafts=1" : ""}`}>
        ← All {id ? "drafts" : "documents"}
      </Anchor>
      {id ? <OneDraft key={id} kb={kb} name={`knowledgeBases/${kb}/drafts/${id}`} /> : <AllDrafts kb={kb} />}
    </>
  );
}

function AllDrafts({ kb }: { kb: string }): ReactNode {
  const [address, change] = useAddress();
  const read = useRead(listDrafts, { parent: kb }, { gcTime: 0 });
  return (
    <Section
      title="Drafts"
      about="Preview how files and web pages will be chunked before you add them."
      actions={read.data && <Button onClick={() => change({ do: "new" }, { replace: true })}>New draft</Button>}
    >
      <Loaded of={read}>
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
                    <When time={draft.expireTime} />
                  </Text>
                </Paper>
              ))}
            </div>
          ) : (
            <Empty title="No drafts">A draft is not searchable until you add it to the knowledge base.</Empty>
          )
        }
      </Loaded>
      {address.get("do") === "new" && <NewDraft kb={kb} />}
    </Section>
  );
}

function NewDraft({ kb }: { kb: string }): ReactNode {
  const [, change] = useAddress();
  const creation = useChange(createDraft);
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
