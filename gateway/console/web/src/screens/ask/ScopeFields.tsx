import { Group, TextInput, type TextInputProps } from "@mantine/core";
import type { ReactNode } from "react";

/** The fields for other knowledge bases, boosts, groups and paging. `field` binds one to its URL parameter. */
export function ScopeFields({ field }: { field(name: string): TextInputProps }): ReactNode {
  return (
    <Group gap="xs" mt="xs">
      <TextInput
        label="Recency boost"
        type="number"
        min={0}
        max={1}
        step="any"
        placeholder="0 to 1"
        {...field("recency")}
      />
      <TextInput label="Half-life in days" type="number" min={1} max={36500} {...field("halflife")} />
      <TextInput label="Hits per document" type="number" min={1} max={100} placeholder="Any" {...field("each")} />
      <TextInput label="Popularity field" placeholder="Default" {...field("popularity")} />
      <TextInput label="Group by" placeholder="Default" {...field("group")} />
      <TextInput label="Page size" type="number" min={1} max={100} placeholder="No paging" {...field("pagesize")} />
      <TextInput
        label="Other knowledge bases"
        placeholder="tickets, wiki:0.5"
        title="Ids separated by commas, each with an optional weight"
        {...field("also")}
        flex="6 1 300px"
      />
    </Group>
  );
}
