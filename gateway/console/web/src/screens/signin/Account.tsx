import { Alert, Anchor, Box, Paper, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { AccountService } from "@v1/account_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { nameOf, useCaller } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { idOf } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { Page, Section } from "../../ui/Page";
import { ErrorAlert, Spinner } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { ConnectedApps } from "./ConnectedApps";
import { CurrentPasswordField, NewPasswordFields, PasswordForm, passwordValue } from "./PasswordForms";
import { changePassword } from "./passwordSessions";
import { Resets } from "./Resets";
import { SecondFactor } from "./SecondFactor";
import { CodeField } from "./SecondStep";
import { Sessions } from "./Sessions";

export default function Account(): ReactNode {
  const caller = useCaller();
  const own = useCallQuery(AccountService.method.getAccount, {});
  if (!caller || own.isPending) {
    return <Spinner />;
  }

  const tenant = idOf(caller.tenant);
  const account = own.data?.account;
  return (
    <Box maw={640} mx="auto" mt="4vh">
      <Page title="Account" about={`${nameOf(caller)} in the organization ${tenant}`}>
        <ErrorAlert error={own.error} retry={own.refetch} />
        {caller.passwordSession && account && <SecondFactor tenant={tenant} account={account} />}
        {caller.passwordSession ? (
          <Section title="Password">
            <ChangePassword tenant={tenant} email={nameOf(caller)} needsCode={Boolean(account?.hasSecondFactor)} />
          </Section>
        ) : (
          <Text>You did not sign in with a password, so there is none to change here.</Text>
        )}
        {caller.member && <ConnectedApps />}
        {account && account.sessions.length > 0 && <Sessions sessions={account.sessions} />}
        {account && account.events.length > 0 && <Resets events={account.events} />}
        <Anchor component={Link} to="/">
          Back to Granary
        </Anchor>
      </Page>
    </Box>
  );
}

function ChangePassword({
  tenant,
  email,
  needsCode,
}: {
  tenant: string;
  email: string;
  needsCode: boolean;
}): ReactNode {
  // The result is in the URL, because the new session reloads the screen.
  const [params, setParams] = useUrlParams();
  const change = useMutation({
    async mutationFn(form: FormData) {
      const credentials = { tenant, email, password: passwordValue(form, "password") };
      await changePassword(credentials, passwordValue(form, "new"), fieldValue(form, "code"));
      setParams({ changed: "1" }, { replace: true });
    },
  });

  if (params.has("changed")) {
    return (
      <Alert color="green" role="status">
        Your password has been changed, and your other sessions have ended.
      </Alert>
    );
  }
  return (
    <>
      <ErrorAlert error={change.error} />
      <Paper p="lg">
        <PasswordForm action="Change password" busy={change.isPending} onSubmit={change.mutate}>
          <CurrentPasswordField label="Current password" />
          <NewPasswordFields email={email} />
          {needsCode && <CodeField />}
        </PasswordForm>
      </Paper>
    </>
  );
}
