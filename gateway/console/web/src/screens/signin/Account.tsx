import { Alert, Anchor, Box, Paper, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useCaller } from "../../api/caller";
import { idOf } from "../../ui/format";
import { Page } from "../../ui/Page";
import { ErrorAlert, Spinner } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { ConnectedApps } from "./ConnectedApps";
import { changePassword } from "./methods";
import { CurrentPasswordField, NewPasswordFields, PasswordForm, passwordValue } from "./PasswordForms";

export default function Account(): ReactNode {
  const caller = useCaller();
  if (!caller) {
    return <Spinner />;
  }

  const tenant = idOf(caller.tenant);
  return (
    <Box maw={480} mx="auto" mt="4vh">
      <Page title="Account" about={`${caller.subject} in the organization ${tenant}`}>
        {caller.passwordSession ? (
          <ChangePassword tenant={tenant} email={caller.subject} />
        ) : (
          <Text>You did not sign in with a password, so there is none to change here.</Text>
        )}
        {caller.member && <ConnectedApps />}
        <Anchor component={Link} to="/">
          Back to Granary
        </Anchor>
      </Page>
    </Box>
  );
}

function ChangePassword({ tenant, email }: { tenant: string; email: string }): ReactNode {
  // The result is in the URL, because the new session reloads the screen.
  const [params, setParams] = useUrlParams();
  const change = useMutation({
    async mutationFn(form: FormData) {
      await changePassword({ tenant, email, password: passwordValue(form, "password") }, passwordValue(form, "new"));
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
        </PasswordForm>
      </Paper>
    </>
  );
}
