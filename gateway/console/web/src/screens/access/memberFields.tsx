import { Checkbox, Textarea } from "@mantine/core";
import type { ReactNode } from "react";
import { fieldValue, lines } from "../../ui/forms";
import { grantFromForm, RoleField, RoleScopeFields } from "./grants";

export function GroupsField({ groups = [] }: { groups?: string[] }): ReactNode {
  return (
    <Textarea
      name="groups"
      label="Groups"
      description="One per line. A group that does not exist yet is created."
      rows={2}
      defaultValue={groups.join("\n")}
    />
  );
}

export function groupsFromForm(form: FormData): string[] {
  return lines(fieldValue(form, "groups")).map((group) => group.replace(/^group:/, ""));
}

/** What an admin chooses for new members, besides their addresses. */
export function NewMemberFields({ offerNoLink }: { offerNoLink: boolean }): ReactNode {
  return (
    <>
      <RoleField />
      <RoleScopeFields />
      <GroupsField />
      {offerNoLink && (
        <Checkbox name="sso" label="Single sign-on only" description="They get no link and no password." />
      )}
    </>
  );
}

export function newMemberFromForm(form: FormData) {
  return { grants: [grantFromForm(form)], groups: groupsFromForm(form), skipInvitation: form.has("sso") };
}
