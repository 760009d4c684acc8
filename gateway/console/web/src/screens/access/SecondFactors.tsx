import { Alert, Button, Group, Text } from "@mantine/core";
import { AccountService } from "@v1/account_pb";
import { type Member, MemberService } from "@v1/member_pb";
import type { ReactNode } from "react";
import { useCaller } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { useDialog } from "../../ui/forms";

const { getSignInPolicy, updateSignInPolicy, resetMemberSecondFactor, listMembers } = MemberService.method;

/** Shows whether members need a second factor, and lets an admin change that. */
export function SecondFactorPolicy(): ReactNode {
  const policy = useCallQuery(getSignInPolicy, {}).data?.policy;
  const { dialog, open } = useDialog();
  if (!policy) {
    return null;
  }

  const isRequired = policy.requireSecondFactor;
  return (
    <Group gap="xs">
      <Text size="sm">A second factor is {isRequired ? "required" : "optional"} with a password.</Text>
      <Button size="xs" variant="default" onClick={() => open("policy")}>
        {isRequired ? "Make it optional" : "Require it"}
      </Button>
      {dialog === "policy" && <ChangePolicy require={!isRequired} />}
    </Group>
  );
}

function ChangePolicy({ require }: { require: boolean }): ReactNode {
  const account = useCallQuery(AccountService.method.getAccount, {}).data?.account;
  const endsOwnSession = useCaller()?.passwordSession && require && account && !account.hasSecondFactor;
  return (
    <CallDialog
      title={require ? "Require a second factor?" : "Make the second factor optional?"}
      says={
        require
          ? "Members who have none are signed out, lose their connected apps, and set one up at their next sign-in. Single sign-on and API keys are not affected."
          : "Members keep their second factor until they turn it off."
      }
      action={require ? "Require" : "Make optional"}
      method={updateSignInPolicy}
      request={() => ({ policy: { requireSecondFactor: require } })}
      outdates={getSignInPolicy}
    >
      {endsOwnSession && <Alert color="yellow">You have none yourself, so you will be signed out too.</Alert>}
    </CallDialog>
  );
}

export function ResetSecondFactor({ member }: { member: Member }): ReactNode {
  return (
    <CallDialog
      title={`Reset the second factor of ${member.email}?`}
      says="Their app, recovery codes and sessions stop working, and they are shown that you did this. Whoever knows their password can then sign in, so first make sure who is asking."
      action="Reset"
      danger
      method={resetMemberSecondFactor}
      request={() => ({ name: member.name })}
      outdates={listMembers}
    />
  );
}
