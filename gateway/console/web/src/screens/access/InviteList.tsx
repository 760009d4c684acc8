import { Alert, Button, Stack, Text, Textarea } from "@mantine/core";
import { type BatchCreateMembersResponse, type CreateMemberResponse, MemberService } from "@v1/member_pb";
import type { ReactNode } from "react";
import { CallDialog } from "../../ui/CallDialog";
import { CopyButton } from "../../ui/Copyable";
import { type Columns, DataTable, Subtext } from "../../ui/DataTable";
import { count } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { RelativeTime } from "../../ui/RelativeTime";
import { NewMemberFields, newMemberFromForm } from "./memberFields";
import { bringIntoView } from "./OneTimeSecret";

const { batchCreateMembers, listMembers } = MemberService.method;

interface Props {
  offerNoLink: boolean;
  onInvited(result: BatchCreateMembersResponse): void;
}

export function InviteList({ offerNoLink, onInvited }: Props): ReactNode {
  return (
    <CallDialog
      title="Invite from a list"
      action="Invite"
      method={batchCreateMembers}
      outdates={listMembers}
      onDone={onInvited}
      request={(form) => ({ list: fieldValue(form, "list"), ...newMemberFromForm(form) })}
    >
      <Textarea
        name="list"
        label="Email addresses"
        description="Paste up to 200 from a mail, a chat or a spreadsheet. Names are ignored."
        placeholder="Ada Lovelace <ada@example.com>; bob@example.com"
        rows={6}
        required
        data-autofocus
      />
      <NewMemberFields offerNoLink={offerNoLink} />
    </CallDialog>
  );
}

const columns: Columns<CreateMemberResponse> = {
  Member: ({ member, warnings }) => (
    <div className="written">
      <b>{member?.email}</b>
      <Subtext>{warnings.join("\n")}</Subtext>
    </div>
  ),
  Link: ({ member, invitation }) =>
    invitation ? (
      <CopyButton label={`link of ${member?.email}`} text={invitation.url} size="xs" variant="default" />
    ) : (
      "none"
    ),
};

/** Shows the links, which the server returns only once, and what was skipped. */
export function Invited({ result, onDone }: { result: BatchCreateMembersResponse; onDone(): void }): ReactNode {
  const { added, skipped } = result;
  const link = added[0]?.invitation;
  const allLinks = added.map(({ member, invitation }) => `${member?.email}\t${invitation?.url}`).join("\n");

  return (
    <Alert ref={bringIntoView} color="yellow" title={`Added ${count(added.length, "member")}.`}>
      <Stack gap="xs" align="start">
        {link && (
          <Text size="sm">
            Copy the links now: they are shown only once. Send each person only their own. The links expire{" "}
            <RelativeTime time={link.expireTime} />.
          </Text>
        )}
        <div style={{ alignSelf: "stretch" }}>
          <DataTable label="New members" rows={added} keyOf={({ member }) => member?.name ?? ""} columns={columns} />
        </div>
        {link && (
          <Text component="div" size="sm">
            All addresses with their links, for a mail merge:{" "}
            <CopyButton label="all links" text={allLinks} size="xs" variant="default" />
          </Text>
        )}
        {skipped.length > 0 && (
          <Text component="ul" size="sm" m={0} aria-label="Skipped" className="written">
            {[...new Set(skipped.map(({ text, message }) => `Skipped “${text}”. ${message}`))].map((line) => (
              <li key={line}>{line}</li>
            ))}
          </Text>
        )}
        <Button size="xs" variant="default" onClick={onDone}>
          {link ? "I have sent them" : "Dismiss"}
        </Button>
      </Stack>
    </Alert>
  );
}
