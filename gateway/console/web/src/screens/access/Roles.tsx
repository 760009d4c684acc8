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
  "Sign-in ends": ({ expireTime }) => <When time={expireTime} />,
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

/** An admin of a part of the tenant may give and take roles there, but not list them. */
function Given(): ReactNode {
  const mayList = useMay("admin");
  const { dialog, open } = useAsked();
  const [done, setDone] = useState("");
  const subject = (
    <TextInput
      name="subject"
      label="Subject"
      description="As their token names them"
      required
      maxLength={256}
      data-autofocus
    />
  );
  return (
    <Section
      title="Roles that were given"
      about="They count beside those in a person's token. The strongest holds."
      actions={
        <>
          {!mayList && (
            <Button variant="default" onClick={() => open("take")}>
              Take a role away
            </Button>
          )}
          <Button onClick={() => open("give")}>Give a role</Button>
        </>
      }
    >
      {mayList ? (
        <Bindings />
      ) : (
        <Empty title="Only admins of the whole tenant see the list">
          <span role="status">{done}</span>
        </Empty>
      )}
      {dialog === "give" && (
        <CallDialog
          title="Give a role"
          says="It replaces a role that was given in the same place."
          action="Give role"
          method={setRoleBinding}
          outdates={listRoleBindings}
          request={(form) => ({ binding: { subject: typed(form, "subject"), grant: grantIn(form) } })}
          onDone={() => setDone("The role was given.")}
        >
          {subject}
          <RoleField />
          <PlaceFields />
        </CallDialog>
      )}
      {dialog === "take" && (
        <CallDialog
          title="Take a role away"
          action="Remove role"
          danger
          method={removeRoleBinding}
          outdates={listRoleBindings}
          request={(form) => ({ subject: typed(form, "subject"), ...placeIn(form) })}
          onDone={() => setDone("That subject has no given role there now.")}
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
            label="Given roles"
            rows={bindings}
            keyOf={nameOf}
            columns={columns}
            actions={(row) => <RowAction verb="Remove" of={nameOf(row)} onClick={() => open("remove", nameOf(row))} />}
          >
            <Empty title="No roles were given">People may do what their tokens say.</Empty>
          </Records>
        )}
      </Loaded>
      <Pager next={list.data?.nextPageToken} />
      {dialog === "remove" && chosen && (
        <CallDialog
          title={`Remove the role of ${about}?`}
          says="Roles in their token stay, and so do API keys that they made."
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
