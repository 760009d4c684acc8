import { Alert, Code, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type FinishTestSignInResponse, IdentityProviderService } from "@v1/identity_provider_pb";
import type { ReactNode } from "react";
import { api } from "../../api/calls";
import { stateOf, testChannel } from "../signin/singleSignOn";
import { Grants } from "./grants";
import type { ProviderSettings } from "./providerSettings";

interface TestSignIn {
  start(settings: ProviderSettings): void;
  reset(): void;
  result?: FinishTestSignInResponse;
  error: Error | null;
}

/** Tries settings in another window, so that the form keeps what has not been saved. */
export function useTestSignIn(): TestSignIn {
  const { mutate, reset, data, error } = useMutation({ mutationFn: runTest });
  // Browsers allow a new window only during the click.
  return { start: (settings) => mutate({ settings, popup: window.open() }), reset, result: data, error };
}

async function runTest({
  settings,
  popup,
}: {
  settings: ProviderSettings;
  popup: Window | null;
}): Promise<FinishTestSignInResponse> {
  if (!popup) {
    throw new Error("The browser has blocked the window for the test. Allow pop-ups for this page.");
  }

  const providers = api(IdentityProviderService);
  const { authorizationUrl, attempt } = await providers
    .beginTestSignIn({ identityProvider: settings })
    .catch((error) => {
      popup.close();
      throw error;
    });

  popup.location.replace(authorizationUrl);
  return providers.finishTestSignIn({ attempt, callbackUrl: await nextCallback(stateOf(authorizationUrl)) });
}

/** Waits for the address at which the other window arrives. The opener policy has cut the direct link to it. */
function nextCallback(state: string | null): Promise<string> {
  const channel = new BroadcastChannel(testChannel);
  return new Promise((resolve) => {
    channel.onmessage = ({ data }: MessageEvent<string>) => {
      if (data && stateOf(data) === state) {
        channel.postMessage(""); // lets that window close
        channel.close();
        resolve(data);
      }
    };
  });
}

export function TestResult({ result }: { result: FinishTestSignInResponse }): ReactNode {
  const { rejection, member, isNewMember, grants, principals, warnings, claims } = result;
  const title = rejection
    ? "This person could not sign in."
    : `This person would sign in as ${isNewMember ? "the new member " : ""}${member}.`;
  const stated = Object.entries(claims).map((claim) => claim.join(": "));

  return (
    <Alert color={rejection ? "red" : "green"} title={title} className="written">
      <Stack gap="xs">
        {rejection ? <Text size="sm">They would read: {rejection}</Text> : <Grants grants={grants} />}
        {principals.length > 0 && <Text size="sm">Access rules match them as {principals.join(", ")}.</Text>}
        {warnings.map((warning) => (
          <Text key={warning} size="sm" fw={600}>
            {warning}
          </Text>
        ))}
        <Text size="sm">Nothing has been saved. The provider stated these claims:</Text>
        <Code className="written">{stated.sort().join("\n")}</Code>
      </Stack>
    </Alert>
  );
}
