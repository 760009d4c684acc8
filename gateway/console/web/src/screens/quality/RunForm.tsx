import { Group, NativeSelect, Text, TextInput } from "@mantine/core";
import { Fusion } from "@v1/config_pb";
import { QualityService } from "@v1/quality_pb";
import type { ReactNode } from "react";
import { useCallMutation } from "../../api/calls";
import { Dialog } from "../../ui/Dialog";
import { defaultLabel, useSearchDefaults, withDefault } from "../../ui/defaults";
import { modeNames } from "./setting";

const modes = [...modeNames].map(([mode, label]) => ({ value: String(mode), label }));
const fusions = [
  { value: String(Fusion.CONVEX), label: "Weighted score" },
  { value: String(Fusion.RECIPROCAL_RANK), label: "Reciprocal rank" },
];

export function RunForm({ kb, onClose }: { kb: string; onClose(made?: number): void }): ReactNode {
  const create = useCallMutation(QualityService.method.createTestRun, QualityService.method.listTestRuns);
  const defaults = useSearchDefaults(kb);
  const start = (form: FormData): void => {
    const number = (name: string): number | undefined => (form.get(name) ? Number(form.get(name)) : undefined);
    const retrieval = {
      mode: number("mode"),
      fusion: number("fusion"),
      topN: number("hits"),
      keywordWeight: number("weight"),
    };
    create.mutate(
      { knowledgeBase: kb, label: String(form.get("label")), retrieval },
      { onSuccess: ({ run }) => onClose(run?.number) },
    );
  };
  return (
    <Dialog title="Run the test questions" action="Run" change={create} onSubmit={start} onClose={() => onClose()}>
      <TextInput name="label" label="Label" placeholder="What this run tests" maxLength={100} data-autofocus />
      <Group grow>
        <NativeSelect name="mode" label="Mode" data={withDefault(modes, defaults?.mode)} />
        <TextInput
          name="hits"
          label="Max hits"
          type="number"
          min={1}
          max={100}
          placeholder={defaultLabel(defaults?.topN)}
        />
      </Group>
      <Group grow>
        <NativeSelect name="fusion" label="Fusion" data={withDefault(fusions, defaults?.fusion)} />
        <TextInput
          name="weight"
          label="Keyword weight"
          type="number"
          min={0}
          max={1}
          step="any"
          placeholder={defaultLabel(defaults?.keywordWeight)}
        />
      </Group>
      <Text size="xs" c="dimmed">
        These settings apply to this run only. Each question uses one vector operation, except in keyword mode.
      </Text>
    </Dialog>
  );
}
