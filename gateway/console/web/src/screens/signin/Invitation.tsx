import { Anchor, Box, Paper, Stack, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link, useLocation } from "wouter";
import { useLocationProperty } from "wouter/use-browser-location";
import { Page } from "../../ui/Page";
import { ErrorAlert, Spinner } from "../../ui/QueryResult";
import { NewPasswordFields, PasswordForm, passwordValue } from "./PasswordForms";
import { attemptWithLink, beginAttempt, fetchInvitation } from "./passwordSessions";
import { SecondStep } from "./SecondStep";

/** The target of invitation and reset links. The token is the URL's fragment. */
export default function Invitation(): ReactNode {
  const token = useLocationProperty(() => location.hash.slice(1));
  const [, navigate] = useLocation();
  const invitation = useQuery({ queryKey: ["invitation", token], queryFn: () => fetchInvitation(token) });
  const accept = useMutation({
    mutationFn: ({ tenant, password }: { tenant: string; password: string }) =>
      beginAttempt(attemptWithLink(tenant, token, password, () => navigate("/", { replace: true }))),
  });

  if (accept.data) {
    return (
      <Box maw={480} mx="auto" mt="4vh">
        <SecondStep {...accept.data} onBack={accept.reset} />
      </Box>
    );
  }

  const invitee = invitation.data;
  return (
    <Box maw={480} mx="auto" mt="4vh">
      <Page title="Set your password">
        {invitation.isPending && <Spinner />}
        <ErrorAlert error={invitation.error ?? accept.error} />
        {invitation.isError && (
          <Anchor component={Link} to="/">
            Go to the sign-in page
          </Anchor>
        )}
        {invitee && (
          <Paper p="lg">
            <Stack gap="sm">
              <Text size="sm" className="written">
                You will sign in as <b>{invitee.email}</b>, with the organization <b>{invitee.tenant}</b>.
              </Text>
              <PasswordForm
                action="Set password"
                busy={accept.isPending}
                onSubmit={(form) => accept.mutate({ tenant: invitee.tenant, password: passwordValue(form, "new") })}
              >
                <NewPasswordFields email={invitee.email} />
              </PasswordForm>
            </Stack>
          </Paper>
        )}
      </Page>
    </Box>
  );
}
