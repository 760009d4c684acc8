import { timestampMs } from "@bufbuild/protobuf/wkt";
import { Button, Group, Text } from "@mantine/core";
import { useLocalStorage } from "@mantine/hooks";
import type { WhoAmIResponse } from "@v1/access_pb";
import { type AccountEvent, AccountEventKind, AccountService } from "@v1/account_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCallQuery } from "../../api/calls";
import { type Columns, DataTable } from "../../ui/DataTable";
import { Section } from "../../ui/Page";
import { RelativeTime } from "../../ui/RelativeTime";

const noticeMillis = 30 * 86_400_000;

function describe({ kind, admin, ipAddress }: AccountEvent): string {
  switch (kind) {
    case AccountEventKind.PASSWORD_RESET:
      return `${admin} reset your password`;
    case AccountEventKind.SECOND_FACTOR_RESET:
      return `${admin} removed your second factor`;
    default:
      return `A link was used from ${ipAddress} to set your password`;
  }
}

function millisOf({ time }: AccountEvent): number {
  return time ? timestampMs(time) : 0;
}

const columns: Columns<AccountEvent> = {
  Event: (event) => <span className="written">{describe(event)}</span>,
  When: ({ time }) => <RelativeTime time={time} />,
};

/** The part of the Account screen that lists resets, and uses of links. */
export function Resets({ events }: { events: AccountEvent[] }): ReactNode {
  return (
    <Section
      title="Resets and links"
      about="Whoever uses a link for your account is signed in as you, and can read your conversations."
    >
      <DataTable
        label="Resets and links"
        rows={events}
        keyOf={(event) => `${event.kind} ${event.time?.seconds} ${event.time?.nanos}`}
        columns={columns}
      />
    </Section>
  );
}

/**
 * Tells a member of recent resets, above every screen. Only this browser remembers a dismissal, because whoever used the
 * link could otherwise dismiss the notice for the member.
 */
export default function ResetNotice({ caller }: { caller: WhoAmIResponse }): ReactNode {
  const account = useCallQuery(AccountService.method.getAccount, {}, { staleTime: 300_000 }).data?.account;
  const [dismissedAt, dismiss] = useLocalStorage({
    key: `granary.resetsSeen.${caller.tenant}/${caller.member}`,
    defaultValue: 0,
    getInitialValueInEffect: false,
  });

  // Every member with a password has used a link, but one who uses single sign-on may not know of any.
  const since = Math.max(dismissedAt, Date.now() - noticeMillis);
  const [latest, ...earlier] = (account?.events ?? []).filter(
    (event) => millisOf(event) > since && (event.kind !== AccountEventKind.LINK_USED || !caller.passwordSession),
  );
  if (!latest) {
    return null;
  }

  return (
    <div role="status" aria-label="Account notice" className="warnings">
      <Group className="width" justify="space-between" align="start" gap="xs">
        <Text size="sm" flex="1 1 240px" className="written">
          {describe(latest)} <RelativeTime time={latest.time} />
          {earlier.length > 0 &&
            `, after ${earlier.length} other ${earlier.length === 1 ? "reset" : "resets"} in the last 30 days`}
          . If you did not ask for that, somebody else may have signed in as you.
        </Text>
        <Group gap="xs">
          <Button component={Link} to="/account" variant="default" size="compact-sm">
            Review
          </Button>
          <Button variant="default" size="compact-sm" onClick={() => dismiss(millisOf(latest))}>
            Dismiss
          </Button>
        </Group>
      </Group>
    </div>
  );
}
