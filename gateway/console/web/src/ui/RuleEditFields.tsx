import { NativeSelect, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { fieldValue } from "./forms";
import { parsePrincipals } from "./principals";

/** The lists of an AccessRuleEdit. */
const changes = [
  { value: "addDeny", label: "Add to the deny list" },
  { value: "removeDeny", label: "Remove from the deny list" },
  { value: "addAllow", label: "Add to the allow list" },
  { value: "removeAllow", label: "Remove from the allow lists" },
];

/** Adds principals to a rule or removes them. The server keeps the rest, also what others have changed meanwhile. */
export function RuleEditFields(): ReactNode {
  return (
    <>
      <TextInput name="principals" label="User or group" description="user:ID or group:ID" required data-autofocus />
      <NativeSelect name="change" label="Change" data={changes} />
    </>
  );
}

export function ruleEditIn(form: FormData): Record<string, string[]> {
  return { [fieldValue(form, "change")]: parsePrincipals(fieldValue(form, "principals")) };
}
