import { Textarea, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { fieldValue, lines } from "./forms";

/** An AccessRule: the ID of a named rule, or lists. */
export interface Rule {
  id: string;
  allow: { principals: string[] }[];
  deny: string[];
}

export function ListFields({ rule, autofocus }: { rule?: Rule; autofocus?: boolean }): ReactNode {
  return (
    <>
      <Textarea
        name="allow"
        label="Allow"
        description="One user:ID or group:ID per line. A blank line starts another list that callers must also match."
        rows={4}
        defaultValue={rule?.allow.map(({ principals }) => principals.join("\n") || nobody).join("\n\n")}
        data-autofocus={autofocus}
      />
      <Textarea name="deny" label="Deny" rows={2} defaultValue={rule?.deny.join("\n")} />
    </>
  );
}

/** The rule of a document: its own lists, or a named rule. */
export function RuleFields({ id = "", rule }: { id?: string; rule?: Rule }): ReactNode {
  const named = id !== "" && !id.startsWith("inline-");
  return (
    <>
      <ListFields rule={named ? undefined : rule} autofocus />
      <TextInput name="rule" label="Named rule" description="Instead of the lists" defaultValue={named ? id : ""} />
    </>
  );
}

/** Stands for an empty allow list. A blank would drop the list, and so widen the rule. */
const nobody = "nobody";

/** The rule in a form with these fields, unless they are all empty. */
export function ruleIn(form: FormData): Rule | undefined {
  const [id, deny] = [fieldValue(form, "rule"), lines(fieldValue(form, "deny"))];
  const lists = fieldValue(form, "allow") || (deny.length > 0 ? "everyone" : "");
  const allow = lists
    ? lists.split(/\n\s*\n/).map((list) => ({ principals: lines(list).filter((line) => line !== nobody) }))
    : [];
  return id || lists ? { id, allow, deny } : undefined;
}

export function describeAllow({ allow }: Rule): string {
  return allow.map(({ principals }) => principals.join(", ") || nobody).join("\nand one of: ");
}
