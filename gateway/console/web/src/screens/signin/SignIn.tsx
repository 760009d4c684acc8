import { Alert, Anchor, Box, Button, Code, Divider, Paper, Stack, Text, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { lazy, type ReactNode, Suspense, useState } from "react";
import { useLocation } from "wouter";
import type { Issuer, Login } from "../../api/oidc";
import { type Kind, notice } from "../../api/session";
import { useValue } from "../../api/value";
import { Page } from "../../ui/Page";
import { ErrorAlert, Spinner } from "../../ui/QueryResult";
import { buildQuery } from "../../ui/urlParams";
import { fetchSignInMethods, rememberedTenant, signInWith, useSignInMethods } from "./methods";
import { PasswordSignIn } from "./PasswordForms";
import { attemptWithPassword, beginAttempt } from "./passwordSessions";
import { TenantSignOn } from "./TenantSignOn";
import { TokenFile } from "./TokenFile";

const SecondStep = lazy(async () => ({ default: (await import("./SecondStep")).SecondStep }));

const headings = {
  tenant: { title: "Sign in", about: "Search your documents, and manage your knowledge bases." },
  operator: {
    title: "Sign in as an operator",
    about: "The Cluster page requires an operator token. You can be signed in to a tenant at the same time.",
  },
};
const otherKind = {
  tenant: "That is an operator token, which gives access to Cluster. This page requires a tenant token or API key.",
  operator: "That is a tenant credential, which gives access to Knowledge bases. This page requires an operator token.",
};
const reported = { onMutate: () => notice.set({}), onError: ({ message }: Error) => notice.set({ problem: message }) };

/** Shown in place of a screen whose credential is missing, at that screen's URL. */
export default function SignIn({ needs }: { needs: Kind }): ReactNode {
  const ways = useSignInMethods();
  const { problem, left } = useValue(notice);
  const enter = useMutation({
    ...reported,
    async mutationFn(sources: (string | File)[]) {
      const got = await Promise.all(sources.map((source) => signInWith(source, needs)));
      if (!got.includes(needs)) {
        throw new Error(otherKind[needs]);
      }
    },
  });
  const enterPassword = useMutation({ ...reported, mutationFn: beginAttempt });
  const passwords = needs === "tenant" && ways.data?.passwords;
  const issuers = ways.data?.issuers.filter((by) => by.operator || needs === "tenant") ?? [];

  // Tokens are for those who run the server. A browser that a member has signed in with is not theirs.
  // Typing counts as asking, so that the field keeps its text while the sign-in methods are loaded again.
  const [asksForToken, setAsksForToken] = useState(false);
  const isDeveloper = ways.data?.development && !rememberedTenant();
  const showsTokens = asksForToken || isDeveloper || needs === "operator" || ways.isError;

  if (enterPassword.data) {
    return (
      <Box maw={480} mx="auto" mt="4vh">
        <Suspense fallback={<Spinner />}>
          <SecondStep {...enterPassword.data} onBack={enterPassword.reset} />
        </Suspense>
      </Box>
    );
  }
  return (
    <Box maw={480} mx="auto" mt="4vh">
      <Page {...headings[needs]}>
        {problem && (
          <Alert color="red" className="written">
            {problem}
          </Alert>
        )}
        <ErrorAlert error={ways.error} retry={ways.refetch} />
        {left?.map((login) => (
          <StillSignedIn key={login.by.issuer} login={login} />
        ))}
        {ways.data?.link && showsTokens && (
          <Alert role="note">
            To sign in quickly, open the link shown in the terminal where you started this server.
          </Alert>
        )}
        <Paper p="lg">
          <Stack>
            {issuers.map((by) => (
              <IssuerButton key={by.issuer} by={by} fits={by.operator === (needs === "operator")} />
            ))}
            {needs === "tenant" && <TenantSignOn defaultTenant={ways.data?.passwords?.tenant} />}
            {(needs === "tenant" || issuers.length > 0) && <Divider label="or" />}
            {passwords && (
              <>
                <PasswordSignIn
                  defaultTenant={passwords.tenant}
                  busy={enterPassword.isPending}
                  onSubmit={(credentials) => enterPassword.mutate(attemptWithPassword(credentials))}
                />
                <Text size="xs" c="dimmed">
                  Forgot your password? Ask an admin for a new link.
                </Text>
                <Divider label="or" />
              </>
            )}
            {showsTokens ? (
              <>
                <TokenForm
                  needs={needs}
                  busy={enter.isPending}
                  onEdit={() => setAsksForToken(true)}
                  onToken={(token) => enter.mutate([token])}
                />
                <TokenFile onFiles={enter.mutate}>
                  {ways.data?.development ? (
                    <>
                      Or drop the file <Code>{needs === "tenant" ? "dev-token" : "dev-operator-token"}</Code> here. It
                      is in this server's data directory, usually <Code>./data</Code>.
                    </>
                  ) : (
                    "Or drop a token file here."
                  )}
                </TokenFile>
              </>
            ) : (
              <Button variant="subtle" onClick={() => setAsksForToken(true)}>
                Use a token or API key
              </Button>
            )}
          </Stack>
        </Paper>
        <Text size="xs" c="dimmed" ta="center">
          This browser stores your credential until you sign out.
        </Text>
      </Page>
    </Box>
  );
}

function TokenForm({
  needs,
  busy,
  onEdit,
  onToken,
}: {
  needs: Kind;
  busy: boolean;
  onEdit: () => void;
  onToken: (token: string) => void;
}): ReactNode {
  const [token, setToken] = useState("");
  return (
    <form
      onChange={onEdit}
      onSubmit={(event) => {
        event.preventDefault();
        onToken(token);
      }}
    >
      <TextInput
        label={needs === "tenant" ? "Token or API key" : "Token"}
        description={needs === "operator" && "From granary token issue --operator"}
        type="password"
        autoComplete="off"
        required
        withAsterisk={false}
        value={token}
        onChange={(event) => setToken(event.target.value)}
      />
      <Button type="submit" variant="default" mt="sm" fullWidth loading={busy}>
        Sign in
      </Button>
    </form>
  );
}

/** With `fits` false, this is an operators' issuer on a tenant page, and leads to the Cluster page. */
function IssuerButton({ by, fits }: { by: Issuer; fits: boolean }): ReactNode {
  const [path] = useLocation();
  const leave = useMutation({
    ...reported,
    async mutationFn() {
      // The server may have reached the issuer since this page was shown.
      const [{ begin }, { issuers }] = await Promise.all([import("../../api/oidc"), fetchSignInMethods()]);
      await begin(
        issuers.find(({ issuer }) => issuer === by.issuer) ?? by,
        fits ? path + location.search + location.hash : "/cluster",
      );
    },
  });
  return (
    <Button variant={fits ? "filled" : "default"} loading={leave.isPending} onClick={() => leave.mutate()}>
      {fits ? "Continue" : "Operators: continue"} with {by.name}
    </Button>
  );
}

/** Offers to sign out of the issuer. That also affects other applications, so it is the user's choice. */
function StillSignedIn({ login: { by, idToken } }: { login: Login }): ReactNode {
  if (!by.endpoints?.end_session_endpoint) {
    return null;
  }
  const address = new URL(by.endpoints.end_session_endpoint);
  address.search = buildQuery(
    { client_id: by.clientId, id_token_hint: by.idToken ? undefined : idToken },
    address.search,
  );
  return (
    <Alert color="blue" role="status">
      You are signed out of Granary.{" "}
      <Anchor href={address.href} inherit underline="always">
        Also sign out of {by.name}
      </Anchor>
    </Alert>
  );
}
