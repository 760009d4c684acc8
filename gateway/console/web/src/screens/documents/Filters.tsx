import { Button, Checkbox, Group, NativeSelect, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import type { ReaderStatus } from "@v1/knowledge_base_pb";
import { type ReactNode, useEffect, useState } from "react";
import { count } from "../../ui/format";
import { stateColour } from "../../ui/StateBadge";
import { type ParamChanges, useUrlParams } from "../../ui/urlParams";
import { type Counts, countIn, type Filter, groups, readerFilters } from "./filter";
import { nothingSelected } from "./selection";

const orders = [
  { value: "", label: "Newest first" },
  { value: "oldest", label: "Oldest first" },
  { value: "name", label: "By name" },
  { value: "updated desc", label: "Last updated" },
  { value: "size desc", label: "Largest first" },
];

interface Props {
  filter: Filter;
  counts?: Counts;
  readers?: ReaderStatus;
}

export function Filters({ filter, counts, readers }: Props): ReactNode {
  const [, change] = useUrlParams();
  // Clear the selection, so that no action applies to documents from another list.
  const show = (changes: ParamChanges, replace = false) =>
    change({ ...nothingSelected, at: "", ...changes }, { replace });
  const [typed, setTyped] = useState(filter.nameContains);
  useEffect(() => setTyped(filter.nameContains), [filter.nameContains]);
  const find = useDebouncedCallback((q: string) => show({ q }, true), 300);
  return (
    <Group justify="space-between" gap="xs">
      <Group gap={6} role="group" aria-label="States">
        {groups.map((group) => {
          const documents = counts && countIn(group, counts);
          return (
            <Button
              key={group.id}
              size="xs"
              radius="xl"
              color={group.id && documents ? stateColour(group.id) : "gray"}
              variant={group === filter.group ? "filled" : documents ? "light" : "subtle"}
              aria-pressed={group === filter.group}
              onClick={() => show({ state: group.id })}
            >
              {group.label} {documents !== undefined && count(documents)}
            </Button>
          );
        })}
        <Checkbox
          size="xs"
          ml="xs"
          label="With warnings"
          checked={filter.withWarnings}
          onChange={({ target }) => show({ warnings: target.checked ? "1" : "" })}
        />
        {readerFilters
          .filter(({ state, total }) => readers?.[total] || filter.readerState === state)
          .map(({ id, label, state }) => (
            <Checkbox
              key={id}
              size="xs"
              ml="xs"
              label={label}
              checked={filter.readerState === state}
              onChange={({ target }) => show({ reader: target.checked ? id : "" })}
            />
          ))}
      </Group>
      <Group gap="xs" wrap="nowrap" w={{ base: "100%", md: 400 }}>
        <TextInput
          type="search"
          flex={1}
          aria-label="Filter by name"
          placeholder="Filter by name"
          maxLength={1024}
          value={typed}
          onChange={({ target }) => {
            setTyped(target.value);
            find(target.value);
          }}
        />
        <NativeSelect
          aria-label="Sort order"
          data={orders}
          value={filter.order}
          onChange={({ target }) => show({ order: target.value })}
        />
      </Group>
    </Group>
  );
}
