import { Alert, Box, Button, Group, List, Paper, Stack, Text } from "@mantine/core";
import { AppService, type DescribeAuthorizationResponse } from "@v1/app_pb";
import type { ReactNode } from "react";
import { nameOf, useCaller } from "../../api/caller";
import { useCallMutation, useCallQuery } from "../../api/calls";
import { idOf } from "../../ui/format";
import { Page } from "../../ui/Page";
import { ErrorAlert, QueryResult } from "../../ui/QueryResult";

const { describeAuthorization, decideAuthorization } = AppService.method;

/** The consent page of OAuth. The URL's query is the app's authorization request, which the server checks. */
export default function Authorize(): ReactNode {
  const query = location.search.slice(1);
  const request = useCallQuery(describeAuthorization, { query });
  return (
    <Box maw={520} mx="auto" mt="4vh">
      <Page title="Connect an app">
        <QueryResult of={request}>{(described) => <Consent query={query} request={described} />}</QueryResult>
      </Page>
    </Box>
  );
}

function Consent({ query, request }: { query: string; request: DescribeAuthorizationResponse }): ReactNode {
  const caller = useCaller();
  const decision = useCallMutation(decideAuthorization);
  const { app, local, publisher } = request;

  function decide(approve: boolean): void {
    decision.mutate({ query, approve }, { onSuccess: ({ redirectUrl }) => location.replace(redirectUrl) });
  }

  // The page stays open if the redirect starts a program.
  if (decision.isSuccess) {
    return <Alert role="status">You are returning to the app, and can close this page.</Alert>;
  }
  return (
    <Paper p="lg">
      <Stack gap="sm">
        <Text className="written">
          An app that calls itself <b>{app?.displayName}</b> wants to read documents as <b>{nameOf(caller)}</b> in the
          organization <b>{idOf(caller?.tenant ?? "")}</b>.
        </Text>
        <List size="sm" spacing={4} className="written">
          <List.Item>
            It can search and read what you can, in{" "}
            {app?.knowledgeBase ? <b>{app.knowledgeBase}</b> : "all your knowledge bases"}.
          </List.Item>
          <List.Item>It cannot change anything, or open your conversations.</List.Item>
          <List.Item>You can disconnect it on your account page.</List.Item>
        </List>
        <Alert color="yellow" role="note" className="written">
          Access goes to {local && "a program on this device, at "}
          <b>{app?.destination}</b>
          {publisher && `, as ${publisher} has published it`}. Allow it only if you have just started to connect this
          app yourself.
        </Alert>
        <ErrorAlert error={decision.error} />
        <Group justify="flex-end">
          <Button variant="default" disabled={decision.isPending} onClick={() => decide(false)}>
            Deny
          </Button>
          <Button loading={decision.isPending} onClick={() => decide(true)}>
            Allow
          </Button>
        </Group>
      </Stack>
    </Paper>
  );
}
