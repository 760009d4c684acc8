import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Button, Group, NativeSelect, TextInput } from "@mantine/core";
import { MetadataListSchema, type MetadataValue } from "@v1/document_pb";
import { type ReactNode, useState } from "react";

const kinds = [
  { value: "text", label: "Text" },
  { value: "number", label: "Number" },
  { value: "date", label: "Date" },
  { value: "boolean", label: "Boolean" },
  { value: "list", label: "List (a, b, c)" },
  { value: "remove", label: "Remove key" },
];

/** Lines of key, type and value, for a form that `metadataEdit` reads. */
export function MetadataFields(): ReactNode {
  const [lines, setLines] = useState([1]);
  return (
    <>
      {lines.map((line) => (
        <Line key={line} first={line === 1} />
      ))}
      <Button size="xs" variant="subtle" mr="auto" onClick={() => setLines([...lines, lines.length + 1])}>
        Add key
      </Button>
    </>
  );
}

function Line({ first }: { first: boolean }): ReactNode {
  const [kind, setKind] = useState("text");
  return (
    <Group gap="xs" grow>
      <TextInput name="key" label="Key" maxLength={64} required={first} withAsterisk={false} data-autofocus />
      <NativeSelect name="kind" label="Type" data={kinds} onChange={({ target }) => setKind(target.value)} />
      {kind === "remove" ? (
        <input type="hidden" name="value" />
      ) : kind === "boolean" ? (
        <NativeSelect name="value" label="Value" data={["true", "false"]} />
      ) : (
        <TextInput
          name="value"
          label="Value"
          type={kind === "list" ? "text" : kind}
          step="any"
          maxLength={1024}
          required={kind !== "text"}
          withAsterisk={false}
        />
      )}
    </Group>
  );
}

export function metadataEdit(form: FormData) {
  const at = (name: string, line: number) => String(form.getAll(name)[line]);
  const lines = form
    .getAll("key")
    .map((key, line) => ({ key: String(key).trim(), kind: at("kind", line), text: at("value", line) }))
    .filter(({ key }) => key);
  const set = lines.filter(({ kind }) => kind !== "remove");
  return {
    setMetadata: Object.fromEntries(set.map(({ key, kind, text }) => [key, metadataValue(kind, text)])),
    removeMetadata: lines.filter(({ kind }) => kind === "remove").map(({ key }) => key),
  };
}

/** A number that a double might round is sent as text. The server keeps all its digits or rejects it. */
function metadataValue(kind: string, text: string): Partial<Pick<MetadataValue, "value" | "decimal">> {
  const safeDigits = 15;
  const mayRound = kind === "number" && (text.length > safeDigits || /e/i.test(text));
  return mayRound ? { decimal: text } : { value: typed(kind, text) };
}

function typed(kind: string, text: string): MetadataValue["value"] {
  switch (kind) {
    case "number":
      return { case: "number", value: Number(text) };
    case "date":
      return { case: "time", value: timestampFromDate(new Date(text)) };
    case "list": {
      const items = text.split(",").map((item) => item.trim());
      const values = items.filter(Boolean).map((item) => ({ value: typed("text", item) }));
      return { case: "list", value: create(MetadataListSchema, { values }) };
    }
    case "boolean":
      return { case: "boolean", value: text === "true" };
    default:
      return { case: "text", value: text };
  }
}
