import { Alert, Button, Checkbox, Group, Stack, Text, Textarea, TextInput } from "@mantine/core";
import { AccessService, type ApiKey, type CreatePublicKeyResponse, type PublicKeyLimits } from "@v1/access_pb";
import { type ReactNode, useState } from "react";
import { useCallQuery } from "../../api/calls";
import { serverUrl } from "../../api/connection";
import { CallDialog } from "../../ui/CallDialog";
import { Copyable } from "../../ui/Copyable";
import { RowAction } from "../../ui/DataTable";
import { count, idOf } from "../../ui/format";
import { fieldValue, lines, useDialog } from "../../ui/forms";
import { QueryResult } from "../../ui/QueryResult";

const { listApiKeys, createPublicKey, updatePublicKey, revokeApiKey } = AccessService.method;

/** A tenant has at most this many keys. */
const pageSize = 1000;

/** The public keys of a knowledge base. `snippet` returns the HTML for a credential's attribute. */
export function PublicKeys({ kb, snippet }: { kb: string; snippet(attribute: string): string }): ReactNode {
  const list = useCallQuery(listApiKeys, { pageSize });
  const keys = list.data?.apiKeys.filter(({ publicKey }) => publicKey?.knowledgeBase === kb) ?? [];
  const { dialog, open } = useDialog();
  const [created, setCreated] = useState<CreatePublicKeyResponse>();
  return (
    <QueryResult of={list}>
      {() => (
        <Stack>
          {created && <Exposure of={created} />}
          {keys.map((key) => (
            <Key key={key.name} apiKey={key} snippet={snippet(`key="${key.publicKey?.key}"`)} />
          ))}
          <Button w="fit-content" variant={keys.length ? "default" : "filled"} onClick={() => open("publish")}>
            {keys.length ? "New public key" : "Make public"}
          </Button>
          {dialog === "publish" && (
            <CallDialog
              title="New public key"
              says="Anyone who has the key can search, read and download all documents without an access rule, also those that are added later."
              action="Create key"
              method={createPublicKey}
              onDone={setCreated}
              outdates={listApiKeys}
              request={(form) => ({
                knowledgeBase: kb,
                filter: fieldValue(form, "filter"),
                excludeDrafts: form.has("excludeDrafts"),
                limits: limitsIn(form),
              })}
            >
              <LimitFields />
              <TextInput
                name="filter"
                label="Filter"
                description="Hides all other documents. It cannot be changed later"
              />
              <Checkbox name="excludeDrafts" label="Hide drafts and unpublished pages" />
            </CallDialog>
          )}
        </Stack>
      )}
    </QueryResult>
  );
}

/** Shows what a new key makes public. */
function Exposure({ of: { visibleFields, warnings } }: { of: CreatePublicKeyResponse }): ReactNode {
  const fields = `Anyone can read these fields: ${visibleFields.join(", ")}. You can hide fields in Settings.`;
  const notes = visibleFields.length > 0 ? [fields, ...warnings] : warnings;
  return (
    notes.length > 0 && (
      <Alert color="yellow" title="Before you publish the key" className="written">
        {notes.join("\n")}
      </Alert>
    )
  );
}

function Key({ apiKey: { name, publicKey }, snippet }: { apiKey: ApiKey; snippet: string }): ReactNode {
  const { dialog, about, open } = useDialog();
  const [id, limits] = [idOf(name), publicKey?.limits];
  const facts = [
    limits?.answersPerDay ? `Chat: ${count(limits.answersPerDay, "answer")} per day` : "Chat is off",
    limits?.allowedOrigins.join(", ") || "any site",
    publicKey?.filter,
  ];
  const paths = ["allowed_origins", "calls_per_minute", "answers_per_day"];
  return (
    <Stack gap="xs">
      <Copyable label="HTML for your page" text={snippet} />
      <Copyable label="Link to share" text={`${serverUrl}/share/${publicKey?.key}`} />
      <Group gap="xs">
        <Text size="sm" flex="1 1 200px" className="written">
          {facts.filter(Boolean).join(" · ")}
        </Text>
        <RowAction verb="Edit" of={id} onClick={() => open("edit", id)} />
        <RowAction verb="Revoke" of={id} onClick={() => open("revoke", id)} />
      </Group>
      {about === id && dialog === "edit" && (
        <CallDialog
          title="Edit public key"
          action="Save"
          method={updatePublicKey}
          outdates={listApiKeys}
          request={(form) => ({ name, limits: limitsIn(form), updateMask: { paths } })}
        >
          <LimitFields limits={limits} />
        </CallDialog>
      )}
      {about === id && dialog === "revoke" && (
        <CallDialog
          title="Revoke this public key?"
          says="Its widgets and its link stop working within a second. This cannot be undone."
          action="Revoke key"
          danger
          method={revokeApiKey}
          outdates={listApiKeys}
          request={() => ({ name })}
        />
      )}
    </Stack>
  );
}

function limitsIn(form: FormData) {
  return {
    allowedOrigins: lines(fieldValue(form, "origins")),
    answersPerDay: Number(form.get("budget")),
    callsPerMinute: Number(form.get("rate")),
  };
}

function LimitFields({ limits }: { limits?: PublicKeyLimits }): ReactNode {
  return (
    <>
      <Textarea
        name="origins"
        label="Sites"
        description="One origin per line, such as https://docs.example.com"
        placeholder="Any"
        defaultValue={limits?.allowedOrigins.join("\n")}
        data-autofocus
      />
      <TextInput
        name="budget"
        label="Answers per day"
        description="The chat budget. One visitor can use a fifth of it"
        type="number"
        min={0}
        max={100_000_000}
        placeholder="Chat is off"
        defaultValue={limits?.answersPerDay || ""}
      />
      <TextInput
        name="rate"
        label="Calls per minute of each visitor"
        type="number"
        min={1}
        max={1_000_000}
        placeholder="60"
        defaultValue={limits?.callsPerMinute}
      />
    </>
  );
}
