import type { Login } from "./oidc";
import { Value } from "./value";

/** A credential is good for a tenant's API or for the operators', never for both. */
export type Kind = "tenant" | "operator";
/** What was signed in with. Calls ask `tokenOf`, since issuers' tokens are renewed while the session stays the same. */
export type Session = Partial<Record<Kind, string>>;
export const kinds: Kind[] = ["tenant", "operator"];

const sessionKey = "granary.session";

function stored<T>(key: string): T | undefined {
  try {
    return JSON.parse(localStorage.getItem(key) ?? "null") ?? undefined;
  } catch {
    return undefined;
  }
}

/** All tabs share it, so that a citation opens in a new one. */
export const session = new Value<Session>(stored(sessionKey) ?? {});
addEventListener("storage", ({ key }) => (key === sessionKey || key === null) && session.set(stored(sessionKey) ?? {}));

/** What the sign-in page has to tell: what went wrong, or at which issuers the user is still signed in. */
export const notice = new Value<{ problem?: string; left?: Login[] }>({});

export function loginOf(kind: Kind): Login | undefined {
  return stored(`granary.login.${kind}`);
}

export function keepLogin(kind: Kind, login?: Login): void {
  if (login) {
    localStorage.setItem(`granary.login.${kind}`, JSON.stringify(login));
  } else {
    localStorage.removeItem(`granary.login.${kind}`);
  }
}

function keep(kind: Kind, token?: string, login?: Login): void {
  const next = { ...session.get(), [kind]: token };
  keepLogin(kind, login);
  localStorage.setItem(sessionKey, JSON.stringify(next));
  session.set(next);
}

export function signIn(kind: Kind, token: string, login?: Login): void {
  notice.set({});
  keep(kind, token, login);
}

/** Forgets all credentials at once, and then has issuers revoke what would renew them. */
export function signOut(): void {
  const left = kinds.flatMap((kind) => loginOf(kind) ?? []);
  for (const kind of kinds) {
    keep(kind);
  }
  notice.set({ left });
  void Promise.allSettled(left.map(async (login) => (await import("./oidc")).revoke(login)));
}

function current(kind: Kind): string {
  return loginOf(kind)?.token ?? session.get()[kind] ?? "";
}

/** The token to call with now; empty when there is none. */
export async function tokenOf(kind: Kind): Promise<string> {
  const login = loginOf(kind);
  if (login?.refreshToken && login.renewAt <= Date.now()) {
    await (await import("./oidc")).renew(kind);
  }
  return current(kind);
}

/** The server does not take this token. That ends the session, unless it has gone on to another. */
export function refused(kind: Kind, token: string): void {
  if (token && token === current(kind)) {
    keep(kind);
    notice.set({ problem: "Your session has expired. Sign in again to continue." });
  }
}
