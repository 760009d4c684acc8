import { Button, TextInput } from "@mantine/core";
import { AccessService, type Workspace } from "@v1/access_pb";
import type { ReactNode } from "react";
import { useMay } from "../../api/caller";
import { useRead } from "../../api/calls";
import { typed, useAsked } from "../../ui/asked";
import { CallDialog } from "../../ui/CallDialog";
import { idOf } from "../../ui/format";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { type Columns, Pager, Records, RowAction, usePageToken } from "../../ui/Records";
import { When } from "../../ui/When";
import { idRule } from "./grants";

const { listWorkspaces, createWorkspace, updateWorkspace, deleteWorkspace } = AccessService.method;

const columns: Columns<Workspace> = {
  Workspace: ({ name, displayName }) => <b>{displayName || idOf(name)}</b>,
  ID: ({ name }) => idOf(name),
  Created: ({ createTime }) => <When time={createTime} otherwise="with the tenant" />,
};

export function Workspaces(): ReactNode {
  const list = useRead(listWorkspaces, { pageToken: usePageToken() });
  const admin = useMay("admin");
  const { about, open } = useAsked();
  function actions({ name }: Workspace): ReactNode {
    const id = idOf(name);
    return (
      <>
        {id !== "default" && <RowAction verb="Delete" of={id} onClick={() => open("delete", id)} />}
        <RowAction verb="Rename" of={id} onClick={() => open("rename", id)} />
      </>
    );
  }
  return (
    <Section
      title="Workspaces"
      about="Groups of knowledge bases. A workspace role applies to all knowledge bases in it."
      actions={admin && <Button onClick={() => open("new")}>New workspace</Button>}
    >
      <Loaded of={list}>
        {({ workspaces }) => (
          <Records
            label="Workspaces"
            rows={workspaces}
            keyOf={({ name }) => name}
            columns={columns}
            actions={admin && actions}
          >
            <Empty title="You have no role in any workspace" />
          </Records>
        )}
      </Loaded>
      <Pager next={list.data?.nextPageToken} />
      {admin && <Dialogs chosen={list.data?.workspaces.find(({ name }) => idOf(name) === about)} />}
    </Section>
  );
}

function Dialogs({ chosen }: { chosen?: Workspace }): ReactNode {
  const { dialog, about } = useAsked();
  return (
    <>
      {dialog === "new" && (
        <CallDialog
          title="New workspace"
          action="Create workspace"
          method={createWorkspace}
          outdates={listWorkspaces}
          request={(form) => ({ workspaceId: typed(form, "id"), displayName: typed(form, "name") })}
        >
          <TextInput name="id" label="ID" description={idRule.title} required data-autofocus {...idRule} />
          <TextInput name="name" label="Name" maxLength={200} />
        </CallDialog>
      )}
      {dialog === "rename" && chosen && (
        <CallDialog
          title={`Rename ${about}`}
          action="Save"
          method={updateWorkspace}
          outdates={listWorkspaces}
          request={(form) => ({ workspace: { name: chosen.name, displayName: typed(form, "name") } })}
        >
          <TextInput name="name" label="Name" maxLength={200} defaultValue={chosen.displayName} data-autofocus />
        </CallDialog>
      )}
      {dialog === "delete" && chosen && (
        <CallDialog
          title={`Delete ${about}?`}
          says="The workspace must be empty. Its role bindings are deleted with it."
          action="Delete workspace"
          danger
          method={deleteWorkspace}
          outdates={listWorkspaces}
          request={() => ({ name: chosen.name })}
        />
      )}
    </>
  );
}
