import { Stack, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { formDataOf } from "../../ui/forms";
import type { Change } from "./draft";
import { Effect, usePreview } from "./Effect";
import { capitalized, listOf, mention } from "./names";

interface Props {
  kb: string;
  id: string;
  /** Returns the change that the fields describe, if they are complete. */
  changeIn(form: FormData): Change | undefined;
  /** The fields of a form. */
  children: ReactNode;
}

/** Shows below the fields of a named rule what saving them would do. */
export function NamedRuleEffect({ kb, id, changeIn, children }: Props): ReactNode {
  const [change, setChange] = useState<Change>();
  const preview = usePreview({ knowledgeBase: kb, subject: { case: "ruleId", value: id }, change });
  const unknown = preview.effect?.unknownGroups ?? [];
  const excluded = preview.effect?.exclusions.filter(({ uncertain }) => !uncertain) ?? [];
  return (
    <Stack gap="sm" onChange={({ target }) => setChange(changeIn(formDataOf(target)))}>
      {children}
      {change && <Effect preview={preview} listsFolders />}
      {unknown.length > 0 && (
        <Text size="sm" className="sharing-caution written">
          Nobody is known to be in {listOf(unknown.map(mention), "or")}. Check the spelling.
        </Text>
      )}
      {excluded.length > 0 && (
        <Text size="sm" className="sharing-caution written">
          {capitalized(listOf(excluded.map(({ principal }) => mention(principal))))} cannot read these documents,
          because of an inherited rule.
        </Text>
      )}
    </Stack>
  );
}
