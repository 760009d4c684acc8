import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { serverUrl, waitForServer } from "../../api/connection";
import type { Issuer } from "../../api/oidc";
import { type Kind, kinds, signIn } from "../../api/session";

/** The server's sign-in methods besides tokens. `link` is true if its terminal shows a valid sign-in link. */
export interface SignInMethods {
  issuers: Issuer[];
  /** Missing if the operator has turned passwords off. */
  passwords?: { tenant: string };
  development: boolean;
  link: boolean;
}

const maxTokenBytes = 16_384;
/**
 * A cheap call that any credential of each kind may make. They are called by name, to keep the operator
 * API's generated code out of the first screen's bundle.
 */
const probes: Record<Kind, string> = { tenant: "AccessService/WhoAmI", operator: "ClusterService/GetClusterHealth" };

async function fetchFromServer(path: string, init?: RequestInit): Promise<Response> {
  try {
    return await fetch(serverUrl + path, { ...init, signal: AbortSignal.timeout(30_000) });
  } catch {
    void waitForServer();
    throw new Error("The server cannot be reached. Check that it is running and try again.");
  }
}

interface ErrorBody {
  message?: string;
  details?: { debug?: { reason?: string } }[];
}

async function failureOf(response: Response): Promise<Error> {
  const body: ErrorBody = await response.json().catch(() => ({}));
  const reason = body.details?.[0]?.debug?.reason;
  if (reason === "PERMISSION_DENIED") {
    return new Error(
      "You have no role here. Ask an admin to add you as a member. If you are one, your identity provider has not marked your email address as verified.",
    );
  }
  return new Error(body.message ?? `The server returned HTTP ${response.status}.`, { cause: reason });
}

export async function fetchSignInMethods(): Promise<SignInMethods> {
  const response = await fetchFromServer("/console/sign-in/ways");
  if (!response.ok) {
    throw await failureOf(response);
  }
  return response.json();
}

export function useSignInMethods(): UseQueryResult<SignInMethods> {
  return useQuery({ queryKey: ["ways to sign in"], queryFn: fetchSignInMethods });
}

/** Reports whether the server accepts a token as this kind of credential. */
export async function isTokenAccepted(kind: Kind, token: string): Promise<boolean> {
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
  const response = await fetchFromServer(`/granary.v1.${probes[kind]}`, { method: "POST", headers, body: "{}" });
  if (!response.ok && response.status !== 401) {
    throw await failureOf(response);
  }
  return response.ok;
}

/** Signs in with a pasted token or a token file, and returns the kind of the credential. */
export async function signInWith(source: string | File, likely: Kind): Promise<Kind> {
  const text = typeof source === "string" ? source : await source.slice(0, 2 * maxTokenBytes).text();
  const token = text.trim().replace(/^Bearer\s+/i, "");
  if (token.length > maxTokenBytes || !/^[\w.~+/=-]+$/.test(token)) {
    throw new Error(
      `${typeof source === "string" ? "This" : source.name} is not a token or an API key. Expected a single string without spaces.`,
    );
  }
  for (const kind of new Set([likely, ...kinds])) {
    if (await isTokenAccepted(kind, token)) {
      signIn(kind, token);
      return kind;
    }
  }
  throw new Error("The server rejected this token. It may have expired or been issued for another server.");
}

export async function signInByLink(code: string): Promise<void> {
  const response = await fetchFromServer("/console/sign-in/link", { method: "POST", body: JSON.stringify({ code }) });
  if (!response.ok) {
    throw await failureOf(response);
  }
  const tokens: Record<Kind, string> = await response.json();
  for (const kind of kinds) {
    signIn(kind, tokens[kind]);
  }
}

const tenantKey = "granary.tenant";

/** Returns the tenant of this browser's last sign-in with a password or at a tenant's own provider. */
export function rememberedTenant(): string | null {
  return localStorage.getItem(tenantKey);
}

export function rememberTenant(tenant: string): void {
  localStorage.setItem(tenantKey, tenant);
}

/** Calls SessionService directly, because the usual transport would retry a throttled attempt and send a token. */
export async function callSessionService<T>(method: string, request: object): Promise<T> {
  const response = await fetchFromServer(`/granary.v1.SessionService/${method}`, {
    method: "POST",
    headers: { "Content-Type": "application/json", "Granary-Session": "cookie" },
    body: JSON.stringify(request),
  });
  if (!response.ok) {
    throw await failureOf(response);
  }
  return response.json();
}
