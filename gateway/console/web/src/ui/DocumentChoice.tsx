import { Checkbox, Fieldset, Stack, Text, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData } from "@tanstack/react-query";
import { DocumentService } from "@v1/document_pb";
import { type ReactNode, useState } from "react";
import { useCallQuery } from "../api/calls";
import { idOf } from "./format";
import { ErrorAlert } from "./QueryResult";

export interface ChosenDocument {
  id: string;
  displayName: string;
  deleted?: boolean;
}

export function nameOf({ id, displayName, deleted }: ChosenDocument): string {
  return deleted ? `${id} (deleted)` : displayName || id;
}

interface Props {
  kb: string;
  legend: string;
  chosen: ChosenDocument[];
  /** Leaves out verified answers. */
  withoutAnswers?: boolean;
  onChange(chosen: ChosenDocument[]): void;
}

/** Lets the user find documents by name, and choose some. */
export function DocumentChoice({ kb, legend, chosen, withoutAnswers, onChange }: Props): ReactNode {
  const [typed, setTyped] = useState("");
  const [nameContains] = useDebouncedValue(typed, 300);
  const read = useCallQuery(
    DocumentService.method.listDocuments,
    { parent: kb, nameContains, pageSize: 6 },
    { placeholderData: keepPreviousData },
  );
  const found = (read.data?.documents ?? [])
    .filter(({ verification }) => !withoutAnswers || !verification)
    .map(({ name, displayName }) => ({ id: idOf(name), displayName }));
  const has = (list: ChosenDocument[], { id }: ChosenDocument): boolean => list.some((other) => other.id === id);
  return (
    <Fieldset legend={legend} p="sm">
      <Stack gap="xs">
        <TextInput
          size="xs"
          aria-label="Filter by name"
          placeholder="Filter by name"
          value={typed}
          onChange={(event) => setTyped(event.target.value)}
          onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
        />
        {[...chosen.filter((d) => !has(found, d)), ...found].map((d) => (
          <Checkbox
            key={d.id}
            className="written"
            label={nameOf(d)}
            checked={has(chosen, d)}
            onChange={(event) =>
              onChange(event.target.checked ? [...chosen, d] : chosen.filter(({ id }) => id !== d.id))
            }
          />
        ))}
        {read.data && (read.data.nextPageToken || !found.length) && (
          <Text size="xs" c="dimmed">
            {found.length ? "Type part of a name to find more documents." : "No matching documents."}
          </Text>
        )}
        <ErrorAlert error={read.error} />
      </Stack>
    </Fieldset>
  );
}
