import { errorOf } from "@granary/errors";
import {
  Button,
  Checkbox,
  Group,
  NativeSelect,
  Paper,
  SimpleGrid,
  Stack,
  Text,
  Textarea,
  TextInput,
} from "@mantine/core";
import { type IdentityProvider, IdentityProviderService } from "@v1/identity_provider_pb";
import { type FormEvent, type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { ErrorAlert } from "../../ui/QueryResult";
import { claims, presets, readSettings, roles } from "./providerSettings";
import { TestResult, useTestSignIn } from "./TestSignIn";

const { getIdentityProvider, setIdentityProvider } = IdentityProviderService.method;

/** Saves the settings of an identity provider, which the server checks first. */
export function ProviderForm({
  stored,
  defaultAudience,
}: {
  stored?: IdentityProvider;
  defaultAudience: string;
}): ReactNode {
  const save = useCallMutation(setIdentityProvider, getIdentityProvider);
  const [mistake, setMistake] = useState<Error | null>(null);
  const test = useTestSignIn();
  const [preset, setPreset] = useState(stored?.preset ?? "oidc");
  const chosen = presets.find(({ value }) => value === preset);

  function clearResult(): void {
    save.reset();
    test.reset();
    setMistake(null);
  }

  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    clearResult();
    try {
      const identityProvider = readSettings(new FormData(event.currentTarget));
      if ((event.nativeEvent as SubmitEvent).submitter?.getAttribute("name") === "test") {
        test.start(identityProvider);
      } else {
        save.mutate({ identityProvider });
      }
    } catch (error) {
      setMistake(error as Error);
    }
  }

  return (
    <Paper p="md">
      <form onSubmit={submit} onChange={clearResult}>
        <Stack gap="sm">
          <NativeSelect
            name="preset"
            label="Provider"
            description={chosen?.steps}
            data={presets.map(({ value, label }) => ({ value, label }))}
            value={preset}
            onChange={({ target }) => setPreset(target.value)}
          />
          <TextInput
            key={String(preset === "google")}
            name="issuer"
            label="Issuer URL"
            description="Whoever controls this provider can sign in as any of your members."
            type="url"
            placeholder={chosen?.issuer}
            required
            withAsterisk={false}
            defaultValue={preset === "google" && stored?.preset !== preset ? chosen?.issuer : stored?.issuer}
          />
          <SimpleGrid cols={{ base: 1, sm: 2 }} spacing="sm">
            <TextInput name="clientId" label="Client ID" defaultValue={stored?.clientId} />
            {preset && (
              <TextInput name="clientSecret" label="Client secret" type="password" autoComplete="new-password" />
            )}
          </SimpleGrid>
          {preset && stored?.hasClientSecret && (
            <Checkbox name="keepSecret" label="Keep the stored secret unless another is entered" defaultChecked />
          )}
          <AdmissionFields stored={stored} preset={preset} />
          <SimpleGrid cols={{ base: 1, sm: 3 }} spacing="sm">
            <TextInput
              name="displayName"
              label="Button label"
              placeholder="The provider's name"
              maxLength={64}
              defaultValue={stored?.displayName}
            />
            <TextInput name="audience" label="Audience" placeholder={defaultAudience} defaultValue={stored?.audience} />
            <TextInput
              name="scopes"
              label="Scopes"
              placeholder={preset ? "The provider's usual ones" : "email"}
              defaultValue={stored?.scopes.join(" ")}
            />
          </SimpleGrid>
          <Checkbox
            name="useIdToken"
            label="Use the ID token"
            description="For calls with the token of a provider that cannot issue access tokens with this audience."
            defaultChecked={stored?.useIdToken}
          />
          <RoleFields stored={stored} />
          <SimpleGrid cols={{ base: 1, sm: 2 }} spacing="sm">
            {claims.map((claim) => (
              <TextInput key={claim.name} {...claim} defaultValue={stored?.[claim.name]} />
            ))}
          </SimpleGrid>
          <Textarea
            name="parameters"
            label="Authorization parameters"
            description="One name=value on each line. They are public."
            defaultValue={Object.entries(stored?.parameters ?? {})
              .map((pair) => pair.join("="))
              .join("\n")}
          />
          <ErrorAlert error={mistake ?? save.error ?? test.error} />
          {save.error && errorOf(save.error).reason === "SSO_LOCKOUT" && (
            <Button
              variant="default"
              onClick={() => save.mutate({ identityProvider: save.variables?.identityProvider, allowLockout: true })}
            >
              Save even if it locks me out
            </Button>
          )}
          {test.result && <TestResult result={test.result} />}
          <Group gap="sm">
            <Button type="submit" loading={save.isPending}>
              Check and save
            </Button>
            {preset && (
              <Button type="submit" name="test" variant="default">
                Test sign-in
              </Button>
            )}
            <Text size="sm" aria-live="polite">
              {save.isSuccess
                ? "Saved."
                : stored?.preset === "" && "A change disconnects the apps that users connected through it."}
            </Text>
          </Group>
        </Stack>
      </form>
    </Paper>
  );
}

/** Who may sign in. */
function AdmissionFields({ stored, preset }: { stored?: IdentityProvider; preset: string }): ReactNode {
  const defaultRoles = [
    { value: "", label: "None: they need one beforehand" },
    { value: "viewer", label: "Viewer" },
    { value: "editor", label: "Editor" },
  ];
  return (
    <>
      <SimpleGrid cols={{ base: 1, sm: 2 }} spacing="sm">
        <TextInput
          name="domains"
          label="Allowed domains"
          placeholder={preset === "google" ? "example.com" : "Any"}
          required={preset === "google"}
          withAsterisk={false}
          defaultValue={stored?.domains.join(", ")}
        />
        {preset && (
          <NativeSelect
            name="defaultRole"
            label="Role of new members"
            data={defaultRoles}
            defaultValue={stored?.defaultRole}
          />
        )}
      </SimpleGrid>
      <Checkbox
        name="trustEmail"
        label="Trust the provider's email addresses"
        description="For a provider that does not mark them as verified. Users must not be able to choose their own."
        defaultChecked={stored?.trustEmail}
      />
      <Checkbox
        name="trustUnverifiedEmail"
        label="Trust unverified addresses in these domains"
        description="For a provider that marks them as unverified, as Okta and authentik may. Whoever can choose their address there could take a colleague's place."
        defaultChecked={stored?.trustUnverifiedEmail}
      />
    </>
  );
}

function RoleFields({ stored }: { stored?: IdentityProvider }): ReactNode {
  const mapped = Object.entries(stored?.roles ?? {});
  return (
    <>
      <Text size="sm" c="dimmed">
        Members keep their roles when they sign in with a verified address. To give roles at the provider too, list its
        role names here, one on each line. Write a nested claim as a path, such as /realm_access/roles.
      </Text>
      <SimpleGrid cols={{ base: 1, sm: 3 }} spacing="sm">
        {roles.map(({ role, label }) => (
          <Textarea
            key={role}
            name={role}
            label={label}
            defaultValue={mapped.flatMap(([theirs, ours]) => (ours === role ? theirs : [])).join("\n")}
          />
        ))}
      </SimpleGrid>
    </>
  );
}
