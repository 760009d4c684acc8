import { Fieldset, Group, NativeSelect, TextInput } from "@mantine/core";
import { Fusion, SearchMode } from "@v1/config_pb";
import type { ReactNode } from "react";
import { defaultLabel, useSearchDefaults, withDefault } from "../../ui/defaults";
import type { ParamChanges } from "../../ui/urlParams";
import { ScopeFields } from "./ScopeFields";
import type { Side } from "./settings";

interface Props {
  kb: string;
  side: Side;
  named: boolean;
  values: URLSearchParams;
  onType(changes: ParamChanges): void;
  onChoose(changes: ParamChanges): void;
}

const modes = [
  { value: "hybrid", label: "Hybrid" },
  { value: "vector", label: "Semantic" },
  { value: "keyword", label: "Keyword" },
];
const fusions = [
  { value: "convex", label: "Weighted score" },
  { value: "rank", label: "Reciprocal rank" },
];

export function SettingsFields({ kb, side, named, values, onType, onChoose }: Props): ReactNode {
  const defaults = useSearchDefaults(kb);
  const defaultMode = defaults?.mode && SearchMode[defaults.mode].toLowerCase();
  const defaultFusion = defaults?.fusion && (defaults.fusion === Fusion.CONVEX ? "convex" : "rank");

  const field = (name: string, tell = onType) => ({
    size: "xs",
    flex: "1 1 115px",
    value: values.get(side + name) ?? "",
    onChange: (event: { target: { value: string } }) => tell({ [side + name]: event.target.value }),
  });
  return (
    <Fieldset legend={named && (side ? "Settings B" : "Settings A")} variant={named ? "default" : "unstyled"}>
      <Group gap="xs">
        <NativeSelect label="Mode" data={withDefault(modes, defaultMode)} {...field("mode", onChoose)} />
        <NativeSelect
          label="Fusion"
          data={withDefault(fusions, defaultFusion)}
          {...field("fusion", onChoose)}
          miw={180}
        />
        <TextInput
          label="Keyword weight"
          type="number"
          min={0}
          max={1}
          step="any"
          placeholder={defaultLabel(defaults?.keywordWeight ?? "by query")}
          {...field("weight")}
        />
        <TextInput
          label="Max hits"
          type="number"
          min={1}
          max={100}
          placeholder={defaultLabel(defaults?.topN)}
          {...field("hits")}
        />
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
