import { Alert, Badge, Button, Checkbox, Group, Text, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData } from "@tanstack/react-query";
import { AccessService } from "@v1/access_pb";
import { IdentityProviderService } from "@v1/identity_provider_pb";
import { type BatchCreateMembersResponse, type Invitation, type Member, MemberService } from "@v1/member_pb";
import { type ReactNode, useState } from "react";
import { useCaller } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { Copyable } from "../../ui/Copyable";
import { type Columns, DataTable, Pager, RowAction, Subtext, usePageToken } from "../../ui/DataTable";
import { count, idOf } from "../../ui/format";
import { fieldValue, useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { EmptyState, QueryResult } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";
import { useUrlParams } from "../../ui/urlParams";
import { useSignInMethods } from "../signin/methods";
import { Grants, grantFromForm, RoleField, RoleScopeFields, rankOf } from "./grants";
import { Invited, InviteList } from "./InviteList";
import { Deactivate, isLinked, MemberAccount, MoveGrants, Relink } from "./MemberAccount";
import { GroupsField, groupsFromForm, NewMemberFields, newMemberFromForm } from "./memberFields";
import { bringIntoView } from "./OneTimeSecret";
import { ResetSecondFactor, SecondFactorPolicy } from "./SecondFactors";

const { listMembers, createMember, updateMember, resetMemberPassword, deleteMember } = MemberService.method;

/** A response that may contain a link. */
interface Issued {
  member?: Member;
  invitation?: Invitation;
  /** What the address inherits. */
  warnings?: string[];
}

const columns: Columns<Member> = {
  Member: ({ email, earlierHolders }) => (
    <>
      <b className="written">{email}</b>
      {earlierHolders.length > 0 && <Subtext>had an earlier holder</Subtext>}
    </>
  ),
  Role: ({ grants }) => (grants.length > 0 ? <Grants grants={grants} /> : "none of their own"),
  Groups: ({ groups, provisionedGroups }) => (
    <span className="written">{[...groups, ...provisionedGroups].join(", ") || "none"}</span>
  ),
  Status: (member) => <Status member={member} />,
  "Second factor": (member) => <SecondFactorCell member={member} />,
};

export function Members(): ReactNode {
  const [params, setParams] = useUrlParams();
  const typed = params.get("q") ?? "";
  const [query] = useDebouncedValue(typed, 200);
  const list = useCallQuery(listMembers, { query, pageToken: usePageToken() }, { placeholderData: keepPreviousData });
  const methods = useSignInMethods().data;
  const { dialog, about, open } = useDialog();
  const [issued, setIssued] = useState<Issued>({});
  const [invited, setInvited] = useState<BatchCreateMembersResponse>();

  const hasPasswords = Boolean(methods?.passwords);
  const provider = useCallQuery(IdentityProviderService.method.getIdentityProvider, {}).data?.identityProvider;
  const hasSingleSignOn = Boolean(provider ?? methods?.issuers.some(({ operator }) => !operator));
  const sso = useCallQuery(MemberService.method.getSignInPolicy, {}).data?.policy?.sso;
  const mayUsePassword = (email: string) => hasPasswords && (!sso?.required || sso.exemptMembers.includes(email));
  const chosen = list.data?.members.find(({ email }) => email === about);

  return (
    <Section
      title="Members"
      about="People who sign in with their email address. Document permissions name them as user:ADDRESS."
      actions={
        <>
          <Button variant="default" onClick={() => open("invite")}>
            Invite from a list
          </Button>
          <Button onClick={() => open("add")}>Add member</Button>
        </>
      }
    >
      <IssuedLink {...issued} onDone={() => setIssued({})} />
      {invited && <Invited result={invited} onDone={() => setInvited(undefined)} />}
      {hasPasswords && <SecondFactorPolicy />}
      <TextInput
        type="search"
        aria-label="Search members"
        placeholder="Search by address or group"
        maxLength={256}
        maw={360}
        value={typed}
        onChange={({ target }) => setParams({ q: target.value, page: "" }, { replace: true })}
      />
      <QueryResult of={list}>
        {({ members }) => (
          <DataTable
            label="Members"
            rows={members}
            keyOf={(member) => member.name}
            columns={columns}
            actions={({ email, deactivated }) => (
              <>
                <RowAction verb="Edit" of={email} onClick={() => open("edit", email)} />
                <RowAction verb="Manage" of={email} onClick={() => open("account", email)} />
                {mayUsePassword(email) && !deactivated && (
                  <RowAction verb="New link" of={email} onClick={() => open("reset", email)} />
                )}
                <RowAction verb="Remove" of={email} onClick={() => open("remove", email)} />
              </>
            )}
          >
            {query ? (
              <EmptyState title="No member matches" />
            ) : (
              <EmptyState title="No members">Add a colleague by their email address.</EmptyState>
            )}
          </DataTable>
        )}
      </QueryResult>
      <Pager next={list.data?.nextPageToken} />

      {dialog === "add" && <AddMember offerNoLink={hasPasswords && hasSingleSignOn} onIssued={setIssued} />}
      {dialog === "invite" && <InviteList offerNoLink={hasPasswords && hasSingleSignOn} onInvited={setInvited} />}
      {dialog === "second-factor" && chosen && <ResetSecondFactor member={chosen} />}
      {dialog === "edit" && chosen && <EditMember member={chosen} />}
      {dialog === "account" && chosen && <MemberAccount member={chosen} />}
      {dialog === "deactivate" && chosen && <Deactivate member={chosen} />}
      {dialog === "move-grants" && chosen && <MoveGrants member={chosen} />}
      {dialog === "relink" && chosen && <Relink member={chosen} />}
      {dialog === "reset" && chosen && <ResetPassword member={chosen} onIssued={setIssued} />}
      {dialog === "remove" && chosen && <RemoveMember member={chosen} onRemoved={() => setIssued({})} />}
    </Section>
  );
}

function Status({ member }: { member: Member }): ReactNode {
  if (member.deactivated) {
    return (
      <>
        <Badge color="red">deactivated</Badge>
        {member.apiKeys.length > 0 && <Subtext>still valid: {count(member.apiKeys.length, "API key")}</Subtext>}
      </>
    );
  }
  if (isLinked(member) && !member.hasPassword) {
    return <Badge color="green">single sign-on</Badge>;
  }
  if (member.hasPassword) {
    return (
      <>
        <Badge color="green">active</Badge>
        <Subtext>
          signed in <RelativeTime time={member.lastSignInTime} />
        </Subtext>
      </>
    );
  }
  if (member.invitationExpireTime) {
    return (
      <>
        <Badge color="blue">invited</Badge>
        <Subtext>
          link expires <RelativeTime time={member.invitationExpireTime} />
        </Subtext>
      </>
    );
  }
  if (member.provisioned) {
    return <Badge color="blue">provisioned</Badge>;
  }
  return (
    <>
      <Badge color="gray">no password</Badge>
      <Subtext>needs single sign-on or a new link</Subtext>
    </>
  );
}

function SecondFactorCell({ member: { email, hasSecondFactor } }: { member: Member }): ReactNode {
  const { open } = useDialog();
  if (!hasSecondFactor) {
    return "none";
  }
  return (
    <Group gap="xs" wrap="nowrap">
      app <RowAction verb="Reset" of={`second factor of ${email}`} onClick={() => open("second-factor", email)} />
    </Group>
  );
}

/** Shows a link that the server returns only once. It is never put into the URL or the browser's storage. */
function IssuedLink({ member, invitation, warnings = [], onDone }: Issued & { onDone(): void }): ReactNode {
  const inherited = warnings.length > 0 && (
    <Text size="sm" fw={600} mb="xs" className="written">
      {warnings.join("\n")}
    </Text>
  );
  if (!invitation) {
    return (
      inherited && (
        <Alert ref={bringIntoView} color="yellow" title="This address inherits access.">
          {inherited}
          <Button size="xs" variant="default" onClick={onDone}>
            Dismiss
          </Button>
        </Alert>
      )
    );
  }
  return (
    <Alert key={invitation.token} ref={bringIntoView} color="yellow" title="Copy this link now. It is shown only once.">
      <Text size="sm" mb="xs" className="written">
        Granary sends no mail, so send it to {member?.email} yourself. It works once, and expires{" "}
        <RelativeTime time={invitation.expireTime} />.
      </Text>
      {inherited}
      <Copyable label="Invitation link" text={invitation.url} />
      <Button mt="sm" size="xs" variant="default" onClick={onDone}>
        I have sent it
      </Button>
    </Alert>
  );
}

function AddMember({ offerNoLink, onIssued }: { offerNoLink: boolean; onIssued(issued: Issued): void }): ReactNode {
  return (
    <CallDialog
      title="Add a member"
      action="Add"
      method={createMember}
      outdates={listMembers}
      onDone={onIssued}
      request={(form) => ({ email: fieldValue(form, "email"), ...newMemberFromForm(form) })}
    >
      <TextInput name="email" type="email" label="Email address" required maxLength={250} data-autofocus />
      <NewMemberFields offerNoLink={offerNoLink} />
    </CallDialog>
  );
}

/** Returns the fields of an UpdateMemberRequest that give a member the role in the form, and their mask path. */
function roleChange(form: FormData, { grants }: Member) {
  const grant = grantFromForm(form);
  if (fieldValue(form, "scope") !== "keep") {
    return { path: "grants", fields: { grants: [grant] } };
  }

  // The path "role" keeps the scopes only when it lowers a role, so a promotion names them.
  const { role, allDocuments } = grant;
  const isPromotion = grants.every((held) => rankOf(held.role) < rankOf(role));
  return isPromotion
    ? { path: "grants", fields: { grants: grants.map((held) => ({ ...held, role, allDocuments })) } }
    : { path: "role", fields: { role, allDocuments } };
}

function EditMember({ member }: { member: Member }): ReactNode {
  const [changesRole, setChangesRole] = useState(false);
  return (
    <CallDialog
      title={`Edit ${member.email}`}
      action="Save"
      method={updateMember}
      outdates={listMembers}
      request={(form) => {
        const change = changesRole ? roleChange(form, member) : undefined;
        const paths = change ? [change.path, "groups"] : ["groups"];
        return { ...change?.fields, name: member.name, groups: groupsFromForm(form), updateMask: { paths } };
      }}
    >
      <GroupsField groups={member.groups} />
      <Grants grants={member.grants} />
      <Checkbox
        label="Change their role"
        checked={changesRole}
        onChange={({ target }) => setChangesRole(target.checked)}
      />
      {changesRole && (
        <>
          <RoleField />
          <RoleScopeFields canKeep={member.grants.length > 0} />
        </>
      )}
    </CallDialog>
  );
}

function ResetPassword({ member, onIssued }: { member: Member; onIssued(issued: Issued): void }): ReactNode {
  // The reset would end this session before the link could be copied.
  const caller = useCaller();
  const isOwnSession = Boolean(caller?.passwordSession) && caller?.member === member.name;
  return (
    <CallDialog
      title={`Issue a new link for ${member.email}?`}
      says="Their password, sessions and earlier link stop working. With the new link, they set a new password. Their second factor stays, and they are shown that you did this."
      action="Issue link"
      danger
      disabled={isOwnSession}
      method={resetMemberPassword}
      request={() => ({ name: member.name })}
      outdates={listMembers}
      onDone={onIssued}
    >
      {isOwnSession && <Alert color="yellow">This is you. Change your own password under Account.</Alert>}
    </CallDialog>
  );
}

function RemoveMember({ member, onRemoved }: { member: Member; onRemoved(): void }): ReactNode {
  const isSelf = useCaller()?.member === member.name;
  // They may have created keys since the list was loaded.
  const { apiKeys } = useCallQuery(MemberService.method.getMember, { name: member.name }).data?.member ?? member;
  return (
    <CallDialog
      title={`Remove ${member.email}?`}
      says="Their sessions end within a second, and they lose their roles, groups, conversations and private uploads."
      action="Remove member"
      danger
      method={deleteMember}
      request={(form) => ({ name: member.name, revokeApiKeys: form.has("revoke") })}
      outdates={listMembers}
      onDone={onRemoved}
    >
      {apiKeys.length > 0 && <CreatedKeys names={apiKeys} />}
      {isSelf && <Alert color="yellow">This is you. You will lose your access.</Alert>}
    </CallDialog>
  );
}

/** Lists the API keys that a member created, with the offer to revoke them. */
function CreatedKeys({ names }: { names: string[] }): ReactNode {
  const keys = useCallQuery(AccessService.method.listApiKeys, { pageSize: 1000 }).data?.apiKeys;
  return (
    <>
      <Text size="sm">The API keys that they created stay valid unless you revoke them:</Text>
      <Text component="ul" size="sm" aria-label="Their API keys" className="written">
        {names.map((name) => (
          <li key={name}>
            <code>{idOf(name)}</code> {keys?.find((key) => key.name === name)?.displayName}
          </li>
        ))}
      </Text>
      <Checkbox name="revoke" label="Revoke these keys" description="Applications that use them stop working." />
    </>
  );
}
