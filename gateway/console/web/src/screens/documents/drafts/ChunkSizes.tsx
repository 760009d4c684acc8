import { Button, Group, TextInput } from "@mantine/core";
import { KnowledgeBaseService } from "@v1/knowledge_base_pb";
import type { ReactNode } from "react";
import { useCallQuery } from "../../../api/calls";
import { type ParamChanges, useUrlParams } from "../../../ui/urlParams";

const fields = [
  { name: "targetWords", label: "Target size (words)", min: 20, max: 1000 },
  { name: "maxWords", label: "Maximum size (words)", min: 20, max: 2000 },
  { name: "overlapSentences", label: "Overlap (sentences)", min: 0, max: 5 },
] as const;

/** Returns the chunk sizes in the URL, or undefined if it overrides none. */
export function useChunking(): Partial<Record<(typeof fields)[number]["name"], number>> | undefined {
  const [address] = useUrlParams();
  const set = fields.filter(({ name }) => /^\d{1,6}$/.test(address.get(name) ?? ""));
  return set.length ? Object.fromEntries(set.map(({ name }) => [name, Number(address.get(name))])) : undefined;
}

export function ChunkSizes({ kb }: { kb: string }): ReactNode {
  const [, change] = useUrlParams();
  const tried = useChunking();
  const read = useCallQuery(KnowledgeBaseService.method.getKnowledgeBase, { name: kb }, { refetchOnMount: false });
  const usual = read.data?.knowledgeBase?.effectiveConfig?.config?.chunking;
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        change(Object.fromEntries(new FormData(event.currentTarget)) as ParamChanges, { replace: true });
      }}
    >
      <Group gap="xs" align="end">
        {fields.map((field) => (
          <TextInput
            key={field.name}
            {...field}
            type="number"
            w={172}
            defaultValue={tried?.[field.name]}
            placeholder={usual?.[field.name]?.toString()}
          />
        ))}
        <Button type="submit" variant="light">
          Apply
        </Button>
      </Group>
    </form>
  );
}
