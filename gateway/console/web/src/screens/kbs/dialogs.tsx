import { Checkbox, NativeSelect, Text, TextInput } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import { TenantService } from "@v1/tenant_pb";
import { type ReactNode, useState } from "react";
import { useLocation } from "wouter";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { noModel } from "../../api/models";
import { Dialog } from "../../ui/Dialog";
import { idOf } from "../../ui/format";

const { createKnowledgeBase, deleteKnowledgeBase, listKnowledgeBases } = KnowledgeBaseService.method;

/** Derives an id from a name: "Café menus 2027" becomes cafe-menus-2027. */
function idFor(name: string): string {
  const plain = name.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase();
  return plain
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^[^a-z]+/, "")
    .slice(0, 63)
    .replace(/-$/, "");
}

export function CreateKb({ onClose }: { onClose(): void }): ReactNode {
  const [, navigate] = useLocation();
  const [displayName, setDisplayName] = useState("");
  const [ownId, setOwnId] = useState<string>();
  const id = ownId ?? idFor(displayName);
  const change = useCallMutation(createKnowledgeBase, listKnowledgeBases);
  const workspaces = useCallQuery(AccessService.method.listWorkspaces, { pageSize: 1000 }).data?.workspaces.map(
    ({ name }) => idOf(name),
  );
  function submit(form: FormData): void {
    change.mutate(
      {
        knowledgeBaseId: id,
        displayName,
        description: String(form.get("description")),
        workspace: String(form.get("workspace") ?? ""),
        config: form.has("keywordsOnly") ? { embedding: { model: noModel } } : undefined,
      },
      { onSuccess: () => navigate(`/kbs/${id}/documents`, { replace: true }) },
    );
  }
  return (
    <Dialog title="New knowledge base" action="Create" change={change} onSubmit={submit} onClose={onClose}>
      <TextInput
        label="Name"
        data-autofocus
        maxLength={200}
        value={displayName}
        onChange={(e) => setDisplayName(e.target.value)}
      />
      <TextInput
        label="ID"
        description="Used in the API: lowercase letters, digits and hyphens"
        required
        pattern="[a-z0-9]([a-z0-9\-]*[a-z0-9])?"
        maxLength={63}
        value={id}
        onChange={(e) => setOwnId(e.target.value)}
      />
      <TextInput label="Description" name="description" maxLength={4000} />
      {workspaces?.some((name) => name !== "default") && (
        <NativeSelect label="Workspace" name="workspace" defaultValue="default" data={workspaces} />
      )}
      <Checkbox
        name="keywordsOnly"
        label="Keyword search only"
        description="Stores no vectors, so imports are faster. A reindex can add semantic search later."
      />
    </Dialog>
  );
}

export function DeleteKb({ id, onClose }: { id: string; onClose(): void }): ReactNode {
  const [typed, setTyped] = useState("");
  const change = useCallMutation(deleteKnowledgeBase, listKnowledgeBases, TenantService.method.getUsage);
  return (
    <Dialog
      title={`Delete ${id}?`}
      action="Delete"
      danger
      disabled={typed !== id}
      change={change}
      onSubmit={() => change.mutate({ name: id }, { onSuccess: onClose })}
      onClose={onClose}
    >
      <Text size="sm">All its documents are erased. This cannot be undone.</Text>
      <TextInput
        label={`Type ${id} to confirm`}
        data-autofocus
        value={typed}
        onChange={(e) => setTyped(e.target.value)}
      />
    </Dialog>
  );
}
