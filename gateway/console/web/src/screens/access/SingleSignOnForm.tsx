import { Button, Checkbox, Group, Paper, SimpleGrid, Stack, Text, Textarea, TextInput } from "@mantine/core";
import { type IdentityProvider, IdentityProviderService } from "@v1/identity_provider_pb";
import { type FormEvent, type ReactNode, useState } from "react";
import { useCallMutation } from "../../api/calls";
import { fieldValue, lines } from "../../ui/forms";
import { ErrorAlert } from "../../ui/QueryResult";

const { getIdentityProvider, setIdentityProvider } = IdentityProviderService.method;

const roles = [
  { role: "viewer", label: "Roles of viewers" },
  { role: "editor", label: "Roles of editors" },
  { role: "admin", label: "Roles of admins" },
];

const claims = [
  { name: "rolesClaim", label: "Roles claim", placeholder: "roles" },
  { name: "groupsClaim", label: "Groups claim", placeholder: "groups" },
  { name: "subjectClaim", label: "Subject claim", placeholder: "sub" },
  { name: "emailClaim", label: "Email claim for access rules", placeholder: "None" },
] as const;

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

  function clearResult(): void {
    save.reset();
    setMistake(null);
  }

  function submit(event: FormEvent<HTMLFormElement>): void {
    event.preventDefault();
    clearResult();
    try {
      save.mutate({ identityProvider: readSettings(new FormData(event.currentTarget)) });
    } catch (error) {
      setMistake(error as Error);
    }
  }

  return (
    <Paper p="md">
      <form onSubmit={submit} onChange={clearResult}>
        <Stack gap="sm">
          <TextInput
            name="issuer"
            label="Issuer URL"
            description="Whoever controls this provider can sign in as any of your members."
            type="url"
            placeholder="https://login.example.com/realms/acme"
            required
            withAsterisk={false}
            defaultValue={stored?.issuer}
          />
          <SimpleGrid cols={{ base: 1, sm: 2 }} spacing="sm">
            <TextInput name="clientId" label="Client ID" defaultValue={stored?.clientId} />
            <TextInput
              name="displayName"
              label="Button label"
              placeholder="The issuer's host"
              maxLength={64}
              defaultValue={stored?.displayName}
            />
            <TextInput name="audience" label="Audience" placeholder={defaultAudience} defaultValue={stored?.audience} />
            <TextInput name="scopes" label="Scopes" placeholder="email" defaultValue={stored?.scopes.join(" ")} />
          </SimpleGrid>
          <Checkbox
            name="useIdToken"
            label="Use the ID token"
            description="For a provider that cannot issue access tokens with this audience."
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
          <ErrorAlert error={mistake ?? save.error} />
          <Group gap="sm">
            <Button type="submit" loading={save.isPending}>
              Check and save
            </Button>
            <Text size="sm" aria-live="polite">
              {save.isSuccess ? "Saved." : stored && "A change disconnects the apps that users connected through it."}
            </Text>
          </Group>
        </Stack>
      </form>
    </Paper>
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

function readSettings(form: FormData) {
  const mappedRoles = roles.flatMap(({ role }) => lines(fieldValue(form, role)).map((name): Pair => [name, role]));
  return {
    issuer: fieldValue(form, "issuer"),
    clientId: fieldValue(form, "clientId"),
    displayName: fieldValue(form, "displayName"),
    audience: fieldValue(form, "audience"),
    scopes: fieldValue(form, "scopes").split(/\s+/).filter(Boolean),
    useIdToken: form.has("useIdToken"),
    roles: toRecord(mappedRoles),
    parameters: toRecord(lines(fieldValue(form, "parameters")).map(parseParameter)),
    ...Object.fromEntries(claims.map(({ name }) => [name, fieldValue(form, name)])),
  };
}

type Pair = [name: string, value: string];

function parseParameter(line: string): Pair {
  const at = line.indexOf("=");
  if (at < 1) {
    throw new Error(`Write the parameter “${line}” as name=value.`);
  }
  return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
}

/** Refuses a repeated name, because one of its values would be lost. */
function toRecord(pairs: Pair[]): Record<string, string> {
  const repeated = pairs.find(([name], at) => pairs.findIndex(([other]) => other === name) < at);
  if (repeated) {
    throw new Error(`“${repeated[0]}” is listed twice.`);
  }
  return Object.fromEntries(pairs);
}
