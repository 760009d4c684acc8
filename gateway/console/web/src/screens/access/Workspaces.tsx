import { Button, TextInput } from "@mantine/core";
import { AccessService, type Workspace } from "@v1/access_pb";
import type { ReactNode } from "react";
import { useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { type Columns, DataTable, Pager, RowAction, usePageToken } from "../../ui/DataTable";
import { idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { idRule } from "./grants";

const { listWorkspaces, createWorkspace, updateWorkspace, deleteWorkspace } = AccessService.method;

const columns: Columns<Workspace> = {
  Workspace: ({ name, displayName }) => <b>{displayName || idOf(name)}</b>,
  ID: ({ name }) => idOf(name),
  Created: ({ createTime }) => <RelativeTime time={createTime} otherwise="with the tenant" />,
};

export function Workspaces(): ReactNode {
  const list = useCallQuery(listWorkspaces, { pageToken: usePageToken() });
  const admin = useHasRole("admin");
  const { about, open } = useDialog();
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
      <QueryResult of={list}>
        {({ workspaces }) => (
          <DataTable
            label="Workspaces"
            rows={workspaces}
            keyOf={({ name }) => name}
            columns={columns}
            actions={admin && actions}
          >
            <EmptyState title="You have no role in any workspace" />
          </DataTable>
        )}
      </QueryResult>
      <Pager next={list.data?.nextPageToken} />
      {admin && <Dialogs chosen={list.data?.workspaces.find(({ name }) => idOf(name) === about)} />}
    </Section>
  );
}

function Dialogs({ chosen }: { chosen?: Workspace }): ReactNode {
  const { dialog, about } = useDialog();
  return (
    <>
      {dialog === "new" && (
        <CallDialog
          title="New workspace"
          action="Create workspace"
          method={createWorkspace}
          outdates={listWorkspaces}
          request={(form) => ({ workspaceId: fieldValue(form, "id"), displayName: fieldValue(form, "name") })}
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
          request={(form) => ({ workspace: { name: chosen.name, displayName: fieldValue(form, "name") } })}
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
