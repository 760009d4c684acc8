import { Alert, Button, Checkbox, Paper, Stack, Text } from "@mantine/core";
import { type GetIdentityProviderResponse, IdentityProviderService } from "@v1/identity_provider_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../api/calls";
import { CallDialog } from "../../ui/CallDialog";
import { Copyable } from "../../ui/Copyable";
import { useDialog } from "../../ui/forms";
import { Section } from "../../ui/Page";
import { QueryResult } from "../../ui/QueryResult";
import { Relink } from "./MemberAccount";
import { ProviderForm } from "./SingleSignOnForm";
import { ScimPolicy, SingleSignOnPolicy } from "./SingleSignOnPolicy";

const { getIdentityProvider, deleteIdentityProvider } = IdentityProviderService.method;

/** Shows, sets and removes the tenant's own identity provider. */
export function SingleSignOn(): ReactNode {
  const read = useCallQuery(getIdentityProvider, {});
  const { dialog, open } = useDialog();
  const stored = read.data?.identityProvider;
  return (
    <Section
      title="Single sign-on"
      about="Let your users sign in with their account at your OpenID Connect provider."
      actions={
        stored && (
          <>
            <Button variant="default" onClick={() => open("relink")}>
              Relink all members
            </Button>
            <Button variant="default" onClick={() => open("remove")}>
              Remove provider
            </Button>
          </>
        )
      }
    >
      <QueryResult of={read}>
        {(state) => (
          <Stack maw={720}>
            <Alert color={stored && !state.forbidden ? "green" : "gray"} role="status" className="written">
              {describe(state)}
            </Alert>
            {stored && <Problems />}
            <SingleSignOnPolicy />
            <ScimPolicy />
            {!state.forbidden && (
              <>
                {stored?.clientId && <Copyable label="Sign-in link for your users" text={state.signInUrl} />}
                <Registration state={state} />
                <ProviderForm key={stored?.issuer} stored={stored} defaultAudience={state.tenantAudience} />
              </>
            )}
          </Stack>
        )}
      </QueryResult>
      {dialog === "relink" && <Relink />}
      {dialog === "remove" && (
        <CallDialog
          title="Remove the identity provider?"
          action="Remove"
          says="Everybody who signed in through it is signed out."
          danger
          method={deleteIdentityProvider}
          request={(form) => ({ allowLockout: form.has("allowLockout") })}
          outdates={getIdentityProvider}
        >
          <Checkbox name="allowLockout" label="Even if it locks me out" />
        </CallDialog>
      )}
    </Section>
  );
}

/** Has a call of its own, so that a provider that does not answer holds up nothing else. */
function Problems(): ReactNode {
  return useCallQuery(getIdentityProvider, { check: true }).data?.problems.map(({ message, fix }) => (
    <Alert key={message} color="red" className="written">
      {message} {fix}
    </Alert>
  ));
}

function describe({ identityProvider, forbidden }: GetIdentityProviderResponse): string {
  if (forbidden) {
    return "The operator of this server does not allow tenants to set their own identity provider.";
  }
  if (!identityProvider) {
    return "This tenant has no identity provider of its own.";
  }
  return identityProvider.clientId
    ? `Your users sign in with their account at ${identityProvider.issuer}.`
    : `The API accepts the tokens of ${identityProvider.issuer}. To sign in to the console with it, add a client ID.`;
}

/** The values that an admin enters at the provider. */
function Registration({ state }: { state: GetIdentityProviderResponse }): ReactNode {
  return (
    <Paper p="md">
      <Stack gap="sm">
        <Text size="sm">
          At your provider, register a client with exactly this redirect URI. To provision members with SCIM, give it
          the SCIM URL, and an API key with the role scim as its token.
        </Text>
        <Copyable label="Redirect URI" text={state.redirectUri} />
        <Copyable label="SCIM URL" text={state.scimUrl} />
        <Copyable label="Audience of its tokens for the API" text={state.tenantAudience} />
      </Stack>
    </Paper>
  );
}
