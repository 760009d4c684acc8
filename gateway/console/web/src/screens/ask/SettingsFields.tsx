import { Fieldset, Group, NativeSelect, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import type { ParamChanges } from "../../ui/urlParams";
import { ScopeFields } from "./ScopeFields";
import type { Side } from "./settings";

interface Props {
  side: Side;
  named: boolean;
  values: URLSearchParams;
  onType(changes: ParamChanges): void;
  onChoose(changes: ParamChanges): void;
}

const unset = { value: "", label: "Default" };
const modes = [
  unset,
  { value: "hybrid", label: "Hybrid" },
  { value: "vector", label: "Semantic" },
  { value: "keyword", label: "Keyword" },
];
const fusions = [unset, { value: "convex", label: "Weighted score" }, { value: "rank", label: "Reciprocal rank" }];

export function SettingsFields({ side, named, values, onType, onChoose }: Props): ReactNode {
  const field = (name: string, tell = onType) => ({
    size: "xs",
    flex: "1 1 115px",
    value: values.get(side + name) ?? "",
    onChange: (event: { target: { value: string } }) => tell({ [side + name]: event.target.value }),
  });
  return (
    <Fieldset legend={named && (side ? "Settings B" : "Settings A")} variant={named ? "default" : "unstyled"}>
      <Group gap="xs">
        <NativeSelect label="Mode" data={modes} {...field("mode", onChoose)} />
        <NativeSelect label="Fusion" data={fusions} {...field("fusion", onChoose)} />
        <TextInput
          label="Keyword weight"
          type="number"
          min={0}
          max={1}
          step="any"
          placeholder="0 to 1"
          {...field("weight")}
        />
        <TextInput label="Max hits" type="number" min={1} max={100} placeholder="1 to 100" {...field("hits")} />
        <TextInput
          label="As of revision"
          type="number"
          min={1}
          max={1e15}
          placeholder="Latest"
          {...field("revision")}
        />
        <TextInput label="As user" placeholder="Yourself" maxLength={256} {...field("user")} />
        <TextInput
          label="Filter"
          placeholder='metadata.team = "search" AND page >= 3'
          {...field("filter")}
          flex="6 1 300px"
        />
      </Group>
      <ScopeFields field={field} />
    </Fieldset>
  );
}
