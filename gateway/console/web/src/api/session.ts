import { serverUrl } from "./connection";
import type { Login } from "./oidc";
import { Value } from "./value";

/** A credential is valid for either the tenant API or the operator API, never for both. */
export type Kind = "tenant" | "operator";
/**
 * The tokens at sign-in. Calls use `getToken` instead, since an issuer's token is renewed within a session. Of a member's
 * session, this is only the CSRF token: the secret is in a cookie that scripts cannot read.
 */
export type Session = Partial<Record<Kind, string>>;
export const kinds: Kind[] = ["tenant", "operator"];

const sessionKey = "granary.session";
/** Where a tab keeps a question while its user signs in again. */
export const draftKey = "granary.draft";

export function readStored<T>(key: string): T | undefined {
  try {
    return JSON.parse(localStorage.getItem(key) ?? "null") ?? undefined;
  } catch {
    return undefined;
  }
}

/** The session is shared by all tabs, so that a citation can open in a new tab. */
export const session = new Value<Session>(readStored(sessionKey) ?? {});
addEventListener(
  "storage",
  ({ key }) => (key === sessionKey || key === null) && session.set(readStored(sessionKey) ?? {}),
);

/** The notice on the sign-in page: an error, or the issuers at which the user is still signed in. */
export const notice = new Value<{ problem?: string; left?: Login[] }>({});

/** New recovery codes that the member has not yet saved. They are kept only in memory. */
export const recoveryCodes = new Value<string[]>([]);

export function getLogin(kind: Kind): Login | undefined {
  return readStored(`granary.login.${kind}`);
}

export function storeLogin(kind: Kind, login?: Login): void {
  if (login) {
    localStorage.setItem(`granary.login.${kind}`, JSON.stringify(login));
  } else {
    localStorage.removeItem(`granary.login.${kind}`);
  }
}

/** Ends a member's session on the server. Other tokens cannot be ended there. */
function endMemberSession(token?: string): void {
  if (!/^grn[cm]_/.test(token ?? "")) {
    return;
  }
  void fetch(`${serverUrl}/granary.v1.SessionService/SignOut`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ token }),
    keepalive: true,
  }).catch(() => "the session's idle timeout ends it");
}

function storeSession(kind: Kind, token?: string, login?: Login): void {
  if (session.get()[kind] !== token) {
    endMemberSession(session.get()[kind]);
  }

  const next = { ...session.get(), [kind]: token };
  storeLogin(kind, login);
  localStorage.setItem(sessionKey, JSON.stringify(next));
  session.set(next);
}

export function signIn(kind: Kind, token: string, login?: Login): void {
  notice.set({});
  storeSession(kind, token, login);
}

/** Removes all credentials immediately, then asks the issuers to revoke the refresh tokens. */
export function signOut(): void {
  const left = kinds.flatMap((kind) => getLogin(kind) ?? []);
  for (const kind of kinds) {
    storeSession(kind);
  }
  sessionStorage.removeItem(draftKey);
  notice.set({ left });
  void Promise.allSettled(left.map(async (login) => (await import("./oidc")).revoke(login)));
}

function current(kind: Kind): string {
  return getLogin(kind)?.token ?? session.get()[kind] ?? "";
}

/** Returns the current token, renewed if it is due, or "" when signed out. */
export async function getToken(kind: Kind): Promise<string> {
  const login = getLogin(kind);
  if (login?.refreshToken && login.renewAt <= Date.now()) {
    await (await import("./oidc")).renew(kind);
  }
  return current(kind);
}

/** Ends the session after the server rejected a token, unless that token has been replaced since. */
export function handleRejectedToken(kind: Kind, token: string): void {
  if (token && token === current(kind)) {
    storeSession(kind);
    notice.set({ problem: "Your session has expired. Sign in again to continue." });
  }
}
