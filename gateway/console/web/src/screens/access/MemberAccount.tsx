import { timestampDate } from "@bufbuild/protobuf/wkt";
import { Button, Group, NativeSelect, Text, TextInput } from "@mantine/core";
import { type EarlierHolder, type Member, type MemberIdentity, MemberService } from "@v1/member_pb";
import type { ReactNode } from "react";
import { CallDialog } from "../../ui/CallDialog";
import { idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";

const { listMembers, updateMember, relinkMembers } = MemberService.method;

/** Shows who a member is at identity providers, and changes their address. */
export function MemberAccount({ member }: { member: Member }): ReactNode {
  const { open } = useDialog();
  const facts = [
    ...member.identities.map(describeIdentity),
    member.email.endsWith(".invalid") &&
      "The address is a placeholder: they had none, or theirs has passed to somebody else.",
    member.earlierHolders.length > 0 &&
      "The address had an earlier holder. The member does not get what was shared with it before.",
    member.provisioned && "The identity provider maintains them with SCIM.",
    member.subject !== member.email && `The audit log names them ${member.subject}.`,
    member.apiKeys.length > 0 && `They created these API keys: ${member.apiKeys.map(idOf).join(", ")}.`,
  ].filter(Boolean);

  return (
    <CallDialog
      title={`Account of ${member.email}`}
      action="Change address"
      method={updateMember}
      outdates={listMembers}
      request={(form) => ({ name: member.name, email: fieldValue(form, "email"), updateMask: { paths: ["email"] } })}
    >
      <Text size="sm" className="written">
        {facts.join("\n") || "They have not used single sign-on."}
      </Text>
      <Group gap="xs">
        <Button size="xs" variant="default" onClick={() => open("deactivate", member.email)}>
          {member.deactivated ? "Reactivate" : "Deactivate"}
        </Button>
        {isLinked(member) && (
          <Button size="xs" variant="default" onClick={() => open("relink", member.email)}>
            Relink
          </Button>
        )}
        {member.earlierHolders.length > 0 && (
          <Button size="xs" variant="default" onClick={() => open("move-grants", member.email)}>
            Move earlier grants
          </Button>
        )}
      </Group>
      <TextInput
        name="email"
        type="email"
        label="Email address"
        description="With another address, they keep their roles, groups and conversations."
        required
        maxLength={250}
        defaultValue={member.email}
      />
    </CallDialog>
  );
}

export function isLinked({ identities }: Member): boolean {
  return identities.some(({ subject }) => subject);
}

function describeIdentity({ issuer, subject, groups, groupsIncomplete, roles }: MemberIdentity): string {
  const link = subject
    ? `They are linked to the account ${subject} at ${issuer}. Relink them if they have got a new one.`
    : `They were unlinked from ${issuer}.`;
  const stated = [...groups, ...(groupsIncomplete ? ["some that it left out"] : [])];
  return `${link} Roles in its sign-in: ${roles.join(", ") || "none"}. Groups in its sign-in: ${stated.join(", ") || "none"}.`;
}

export function Deactivate({ member: { name, email, deactivated } }: { member: Member }): ReactNode {
  const action = deactivated ? "Reactivate" : "Deactivate";
  return (
    <CallDialog
      title={`${action} ${email}?`}
      says={
        deactivated
          ? "They can sign in again, with their roles, groups and conversations."
          : "Their sessions and apps end, and they cannot sign in. Their roles, groups, conversations and API keys stay."
      }
      action={action}
      danger={!deactivated}
      method={updateMember}
      request={() => ({ name, deactivated: !deactivated, updateMask: { paths: ["deactivated"] } })}
      outdates={listMembers}
    />
  );
}

/** Gives a member what access rules granted to an earlier holder of their address. */
export function MoveGrants({ member: { name, email, earlierHolders } }: { member: Member }): ReactNode {
  return (
    <CallDialog
      title={`Move earlier grants to ${email}?`}
      says="The member can then read every document that was shared with the address in that time, including private ones. Whoever has those grants now loses them."
      action="Move grants"
      danger
      method={updateMember}
      request={(form) => ({ name, grantsFrom: fieldValue(form, "from"), updateMask: { paths: ["grants_from"] } })}
      outdates={listMembers}
    >
      <NativeSelect
        name="from"
        label="Grants of"
        data={earlierHolders.map((holder) => ({ value: holder.principal, label: describeHolder(holder) }))}
      />
    </CallDialog>
  );
}

function describeHolder({ endTime, member, vacant }: EarlierHolder): string {
  const until = endTime && timestampDate(endTime).toLocaleDateString();
  return `The ${vacant ? "vacancy" : "holder"} until ${until}, now with ${member || "nobody"}`;
}

/** Unlinks one member from their account, or all members if none is given. */
export function Relink({ member }: { member?: Member }): ReactNode {
  const members = member ? ({ case: "name", value: member.name } as const) : ({ case: "all", value: true } as const);
  return (
    <CallDialog
      title={`Relink ${member?.email ?? "all members"}?`}
      says="Their sessions of single sign-on end. The next account that signs in with a member's address becomes that member, with their conversations and documents. So first remove the members who have left."
      action="Relink"
      danger
      method={relinkMembers}
      request={() => ({ members })}
      outdates={listMembers}
    />
  );
}
