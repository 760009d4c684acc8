import { Badge, Button } from "@mantine/core";
import { AccountService, type AccountSession } from "@v1/account_pb";
import type { ReactNode } from "react";
import { useCallMutation } from "../../api/calls";
import { signOut } from "../../api/session";
import { type Columns, DataTable, RowAction, Subtext } from "../../ui/DataTable";
import { Section } from "../../ui/Page";
import { ErrorAlert } from "../../ui/QueryResult";
import { RelativeTime } from "../../ui/RelativeTime";

const { getAccount, revokeSessions } = AccountService.method;

function clientOf(session: AccountSession): string {
  return session.client || "Unknown program";
}

const columns: Columns<AccountSession> = {
  Device: (session) => (
    <>
      <b>{clientOf(session)}</b> {session.current && <Badge color="green">this one</Badge>}
      <Subtext>{session.ipAddress}</Subtext>
    </>
  ),
  "Signed in": ({ createTime }) => <RelativeTime time={createTime} otherwise="unknown" />,
  "Last seen": ({ current, lastUseTime }) => (current ? "now" : <RelativeTime time={lastUseTime} />),
};

/** The part of the Account screen that lists a member's sessions. */
export function Sessions({ sessions }: { sessions: AccountSession[] }): ReactNode {
  const revoke = useCallMutation(revokeSessions, getAccount);
  const endOthers = sessions.some(({ current }) => !current) && (
    <Button variant="default" onClick={() => revoke.mutate({ sessions: { case: "others", value: true } })}>
      End all others
    </Button>
  );

  return (
    <Section title="Sessions" about="If you do not recognize one, end it and change your password." actions={endOthers}>
      <ErrorAlert error={revoke.error} />
      <DataTable
        label="Sessions"
        rows={sessions}
        keyOf={({ id }) => id}
        columns={columns}
        actions={(session) => (
          <RowAction
            verb="End"
            of={session.current ? "this session" : `${clientOf(session)}, ${session.id}`}
            onClick={() =>
              session.current ? signOut() : revoke.mutate({ sessions: { case: "id", value: session.id } })
            }
          />
        )}
      />
    </Section>
  );
}
