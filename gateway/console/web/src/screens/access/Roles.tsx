import { Button, TextInput } from "@mantine/core";
import { AccessService, type RoleBinding, type WhoAmIResponse } from "@v1/access_pb";
import { type ReactNode, useState } from "react";
import { useCaller, useMay } from "../../api/caller";
import { useRead } from "../../api/calls";
import { typed, useAsked } from "../../ui/asked";
import { CallDialog } from "../../ui/CallDialog";
import { Empty, Loaded } from "../../ui/Loaded";
import { Section } from "../../ui/Page";
import { type Columns, Pager, Records, RowAction, usePageToken } from "../../ui/Records";
import { When } from "../../ui/When";
import { Grants, grantIn, PlaceFields, placeIn, placeOf, RoleField } from "./grants";

const { listRoleBindings, setRoleBinding, removeRoleBinding } = AccessService.method;

const nameOf = ({ subject, grant }: RoleBinding): string => `${subject} in ${placeOf(grant)}`;

const columns: Columns<RoleBinding> = {
  Subject: ({ subject }) => <b>{subject}</b>,
  Role: ({ grant }) => grant && <Grants grants={[grant]} />,
};

const ownColumns: Columns<WhoAmIResponse> = {
  Subject: ({ subject }) => <b>{subject}</b>,
  Role: ({ grants }) => <Grants grants={grants} />,
  "Session expires": ({ expireTime }) => <When time={expireTime} />,
};

export function Roles(): ReactNode {
  const caller = useCaller();
  return (
    <>
      <Section title="Your roles">
        <Records
          label="Your roles"
          rows={caller ? [caller] : []}
          keyOf={({ subject }) => subject}
          columns={ownColumns}
        />
      </Section>
      {useMay("admin", "anywhere") && <Given />}
    </>
  );
}

/** An admin of a workspace or knowledge base may grant and revoke roles there, but not list them. */
function Given(): ReactNode {
  const mayList = useMay("admin");
  const { dialog, open } = useAsked();
  const [done, setDone] = useState("");
  const subject = (
    <TextInput
      name="subject"
      label="Subject"
      description="The sub claim of the user's token, or group:ID"
      required
      maxLength={256}
      data-autofocus
    />
  );
  return (
    <Section
      title="Role bindings"
      about="Bindings add to the roles in a user's token. The highest role applies."
      actions={
        <>
          {!mayList && (
            <Button variant="default" onClick={() => open("take")}>
              Remove a role
            </Button>
          )}
          <Button onClick={() => open("give")}>Assign a role</Button>
        </>
      }
    >
      {mayList ? (
        <Bindings />
      ) : (
        <Empty title="Only tenant-wide admins can list role bindings">
          <span role="status">{done}</span>
        </Empty>
      )}
      {dialog === "give" && (
        <CallDialog
          title="Assign a role"
          says="This replaces the subject's existing binding in the same scope."
          action="Assign role"
          method={setRoleBinding}
          outdates={listRoleBindings}
          request={(form) => ({ binding: { subject: typed(form, "subject"), grant: grantIn(form) } })}
          onDone={() => setDone("The role was assigned.")}
        >
          {subject}
          <RoleField />
          <PlaceFields />
        </CallDialog>
      )}
      {dialog === "take" && (
        <CallDialog
          title="Remove a role"
          action="Remove role"
          danger
          method={removeRoleBinding}
          outdates={listRoleBindings}
          request={(form) => ({ subject: typed(form, "subject"), ...placeIn(form) })}
          onDone={() => setDone("The subject no longer has a role binding in that scope.")}
        >
          {subject}
          <PlaceFields />
        </CallDialog>
      )}
    </Section>
  );
}

function Bindings(): ReactNode {
  const list = useRead(listRoleBindings, { pageToken: usePageToken() });
  const { dialog, about, open } = useAsked();
  const chosen = list.data?.bindings.find((binding) => nameOf(binding) === about);
  return (
    <>
      <Loaded of={list}>
        {({ bindings }) => (
          <Records
            label="Role bindings"
            rows={bindings}
            keyOf={nameOf}
            columns={columns}
            actions={(row) => <RowAction verb="Remove" of={nameOf(row)} onClick={() => open("remove", nameOf(row))} />}
          >
            <Empty title="No role bindings">Users have only the roles in their tokens.</Empty>
          </Records>
        )}
      </Loaded>
      <Pager next={list.data?.nextPageToken} />
      {dialog === "remove" && chosen && (
        <CallDialog
          title={`Remove the role of ${about}?`}
          says="Roles in their token and API keys that they created are not affected."
          action="Remove role"
          danger
          method={removeRoleBinding}
          outdates={listRoleBindings}
          request={() => ({
            subject: chosen.subject,
            workspace: chosen.grant?.workspace,
            knowledgeBase: chosen.grant?.knowledgeBase,
          })}
        />
      )}
    </>
  );
}
