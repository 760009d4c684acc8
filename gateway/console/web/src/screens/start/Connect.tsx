import { Anchor, Button, Divider, Group, Text } from "@mantine/core";
import { AccessService } from "@v1/access_pb";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useHasRole } from "../../api/caller";
import { useCallMutation } from "../../api/calls";
import { serverUrl } from "../../api/connection";
import { session } from "../../api/session";
import { useValue, Value } from "../../api/value";
import { Copyable } from "../../ui/Copyable";
import { ErrorAlert } from "../../ui/QueryResult";
import { useUrlParams } from "../../ui/urlParams";
import { curl, tools } from "./tools";

const placeholder = "YOUR_KEY";

/**
 * The server returns a key only once. It is kept in memory so that it survives a visit to a citation, but
 * it is never stored, and is cleared when the session changes.
 */
const createdKey = new Value("");
session.subscribe(() => createdKey.set(""));

export default function Connect({ kb, query }: { kb: string; query: string }): ReactNode {
  const [address, go] = useUrlParams();
  const key = useValue(createdKey);
  const tool = tools.find(({ name }) => name === address.get("tool")) ?? curl;
  return (
    <>
      {key ? <CreatedKey kb={kb} secret={key} /> : <CreateKey kb={kb} />}
      <Divider />
      <Group gap={4} role="group" aria-label="Tool">
        {tools.map(({ name }) => (
          <Button
            key={name}
            size="xs"
            px={8}
            variant={name === tool.name ? "filled" : "default"}
            aria-pressed={name === tool.name}
            onClick={() => go({ tool: name }, { replace: true })}
          >
            {name}
          </Button>
        ))}
      </Group>
      <Text size="sm" c="dimmed">
        {tool.where}
      </Text>
      {Object.entries(tool.lines({ kb, query, key: key || placeholder })).map(([label, text]) => (
        <Copyable key={label} label={label} text={text} />
      ))}
      <Anchor href={`${serverUrl}/docs`} target="_blank" size="sm">
        API reference
      </Anchor>
    </>
  );
}

function CreateKey({ kb }: { kb: string }): ReactNode {
  const make = useCallMutation(AccessService.method.createApiKey, AccessService.method.listApiKeys);
  if (!useHasRole("admin")) {
    return (
      <Text size="sm">
        Ask an admin for an API key with the viewer role in {kb}, and replace {placeholder} with it.
      </Text>
    );
  }
  const request = { displayName: "First steps", grants: [{ role: "viewer", knowledgeBase: kb }] };
  return (
    <>
      <Group gap="sm">
        <Button
          loading={make.isPending}
          onClick={() => make.mutate(request, { onSuccess: ({ secret }) => createdKey.set(secret) })}
        >
          Create API key
        </Button>
        <Text size="sm" c="dimmed">
          The key has read-only access to {kb} and is inserted into the examples below.
        </Text>
      </Group>
      <ErrorAlert error={make.error} />
    </>
  );
}

function CreatedKey({ kb, secret }: { kb: string; secret: string }): ReactNode {
  return (
    <>
      <Copyable label="Your key" text={secret} />
      <Text size="sm" c="dimmed" role="status">
        Copy the key now. It will not be shown again after a reload. It can read {kb} until you revoke it under{" "}
        <Anchor component={Link} to="/access" inherit underline="always">
          Access
        </Anchor>
        .
      </Text>
    </>
  );
}
