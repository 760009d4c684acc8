import { fieldValue, lines } from "../../ui/forms";

interface Preset {
  value: string;
  label: string;
  /** An example of the issuer. Google has only this one. */
  issuer: string;
  /** What to do at the provider. */
  steps: string;
}

export const presets: Preset[] = [
  {
    value: "google",
    label: "Google Workspace",
    issuer: "https://accounts.google.com",
    steps: "In Google Cloud, create an OAuth client of the type Web application. Google sends no groups or roles.",
  },
  {
    value: "entra",
    label: "Microsoft Entra ID",
    issuer: "https://login.microsoftonline.com/DIRECTORY-ID/v2.0",
    steps:
      "Register a single-tenant application with the platform Web and a client secret. Add the groups claim, and either add the claim xms_edov or trust the addresses below.",
  },
  {
    value: "okta",
    label: "Okta",
    issuer: "https://example.okta.com",
    steps:
      "Create an OIDC app integration of the type Web Application. Allow the grant type Refresh Token, and set a filter for the groups claim.",
  },
  {
    value: "oidc",
    label: "Keycloak or another OpenID Connect provider",
    issuer: "https://login.example.com/realms/acme",
    steps: "Register a client for the authorization code flow, and allow it refresh tokens.",
  },
  {
    value: "",
    label: "No preset: only the provider's own tokens",
    issuer: "https://login.example.com/realms/acme",
    steps:
      "Register a public client (a single-page application), and allow its origin. Its users get no session, and need not be members.",
  },
];

export const roles = [
  { role: "viewer", label: "Roles of viewers" },
  { role: "editor", label: "Roles of editors" },
  { role: "admin", label: "Roles of admins" },
];

export const claims = [
  { name: "rolesClaim", label: "Roles claim", placeholder: "roles" },
  { name: "groupsClaim", label: "Groups claim", placeholder: "groups" },
  { name: "subjectClaim", label: "Subject claim", placeholder: "sub" },
  { name: "emailClaim", label: "Email claim for access rules", placeholder: "None" },
] as const;

export type ProviderSettings = ReturnType<typeof readSettings>;

/** Throws an error that names the mistake if a field cannot be read. */
export function readSettings(form: FormData) {
  const mappedRoles = roles.flatMap(({ role }) => lines(fieldValue(form, role)).map((name): Pair => [name, role]));
  return {
    preset: fieldValue(form, "preset"),
    clientSecret: fieldValue(form, "clientSecret"),
    hasClientSecret: form.has("keepSecret"),
    domains: fieldValue(form, "domains")
      .split(/[\s,;@]+/)
      .filter(Boolean),
    trustEmail: form.has("trustEmail"),
    trustUnverifiedEmail: form.has("trustUnverifiedEmail"),
    defaultRole: fieldValue(form, "defaultRole"),
    issuer: fieldValue(form, "issuer"),
    clientId: fieldValue(form, "clientId"),
    displayName: fieldValue(form, "displayName"),
    audience: fieldValue(form, "audience"),
    scopes: fieldValue(form, "scopes").split(/\s+/).filter(Boolean),
    useIdToken: form.has("useIdToken"),
    roles: toRecord(mappedRoles),
    parameters: toRecord(lines(fieldValue(form, "parameters")).map(parseParameter)),
    ...Object.fromEntries(claims.map(({ name }) => [name, fieldValue(form, name)])),
  };
}

type Pair = [name: string, value: string];

function parseParameter(line: string): Pair {
  const at = line.indexOf("=");
  if (at < 1) {
    throw new Error(`Write the parameter “${line}” as name=value.`);
  }
  return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
}

/** Refuses a repeated name, because one of its values would be lost. */
function toRecord(pairs: Pair[]): Record<string, string> {
  const repeated = pairs.find(([name], at) => pairs.findIndex(([other]) => other === name) < at);
  if (repeated) {
    throw new Error(`“${repeated[0]}” is listed twice.`);
  }
  return Object.fromEntries(pairs);
}
