import { Badge, Checkbox, NativeSelect, TextInput } from "@mantine/core";
import { type AccessGrant, AccessService } from "@v1/access_pb";
import { type ReactNode, useState } from "react";
import { useCaller, useHasRole } from "../../api/caller";
import { useCallQuery } from "../../api/calls";
import { idOf } from "../../ui/format";
import { fieldValue } from "../../ui/forms";
import { ErrorAlert } from "../../ui/QueryResult";

type RoleScope = Pick<AccessGrant, "workspace" | "knowledgeBase">;

/** The rule for workspace ids. */
export const idRule = {
  pattern: "[a-z]([a-z0-9\\-]*[a-z0-9])?",
  maxLength: 63,
  title: "Lowercase letters, digits and hyphens, starting with a letter",
};

const knowledgeBaseIdRule = {
  pattern: "[a-z0-9]([a-z0-9\\-]*[a-z0-9])?",
  maxLength: 63,
  title: "Lowercase letters, digits and hyphens",
};

const roles = [
  { value: "viewer", label: "viewer: read and search" },
  { value: "editor", label: "editor: also manage documents" },
  { value: "admin", label: "admin: also manage access" },
];

export function describeScope(grant?: RoleScope): string {
  if (grant?.knowledgeBase) {
    return `knowledge base ${grant.knowledgeBase}`;
  }
  return grant?.workspace ? `workspace ${grant.workspace}` : "the whole tenant";
}

export function Grants({ grants }: { grants: AccessGrant[] }): ReactNode {
  const distinct = new Map(grants.map((grant) => [grant.role + describeScope(grant), grant]));
  return [...distinct].map(([key, grant]) => (
    <div key={key}>
      <Badge color={grant.role === "admin" ? "violet" : "gray"}>{grant.role}</Badge> in {describeScope(grant)}
      {grant.allDocuments && ", all documents"}
    </div>
  ));
}

interface RoleFieldProps {
  /** Also offers the role that only an API key can have. */
  withScim?: boolean;
  onChange?(role: string): void;
  /** The fields that do not apply to that role. */
  children?: ReactNode;
}

export function RoleField({ withScim, onChange, children }: RoleFieldProps): ReactNode {
  const [role, setRole] = useState("");
  const offered = withScim ? [...roles, { value: "scim", label: "scim: only provision members" }] : roles;
  return (
    <>
      <NativeSelect
        name="role"
        label="Role"
        data={offered}
        onChange={({ target }) => {
          setRole(target.value);
          onChange?.(target.value);
        }}
      />
      {role !== "scim" && (
        <>
          <Checkbox
            name="all"
            label="See all documents"
            description="Bypasses document permissions. Admins always do."
          />
          {children}
        </>
      )}
    </>
  );
}

/**
 * Fields for the scope of a role, limited to the scopes in which the user is an admin. With `canKeep`, the default is
 * to keep the current scopes.
 */
export function RoleScopeFields({ canKeep }: { canKeep?: boolean }): ReactNode {
  const everywhere = useHasRole("admin");
  const own = useCaller()?.grants.filter(({ role }) => role === "admin") ?? [];
  const widest = everywhere ? "tenant" : "kb";
  const [scope, setScope] = useState(canKeep ? "keep" : widest);
  const all = useCallQuery(AccessService.method.listWorkspaces, { pageSize: 1000 }, { enabled: scope === "workspace" });
  const workspaces = all.data?.workspaces
    .map(({ name }) => idOf(name))
    .filter((id) => everywhere || own.some(({ workspace }) => workspace === id));
  const scopes = [
    ...(canKeep ? [{ value: "keep", label: "where they have a role now" }] : []),
    { value: "tenant", label: "the whole tenant", disabled: !everywhere },
    { value: "workspace", label: "one workspace", disabled: own.every(({ knowledgeBase }) => knowledgeBase) },
    { value: "kb", label: "one knowledge base" },
  ];
  return (
    <>
      <NativeSelect
        name="scope"
        label="Scope"
        data={scopes}
        value={scope}
        onChange={({ target }) => setScope(target.value)}
      />
      {scope === "workspace" && <NativeSelect name="workspace" label="Workspace" required data={workspaces} />}
      {scope === "kb" && (
        <TextInput
          name="kb"
          label="Knowledge base"
          description="The ID. It does not have to exist yet."
          required
          {...knowledgeBaseIdRule}
        />
      )}
      <ErrorAlert error={all.error} />
    </>
  );
}

export function scopeFromForm(form: FormData): RoleScope {
  return { workspace: fieldValue(form, "workspace"), knowledgeBase: fieldValue(form, "kb") };
}

export function grantFromForm(form: FormData): RoleScope & { role: string; allDocuments: boolean } {
  return { role: fieldValue(form, "role"), allDocuments: form.has("all"), ...scopeFromForm(form) };
}

export function rankOf(role: string): number {
  return roles.findIndex(({ value }) => value === role);
}
