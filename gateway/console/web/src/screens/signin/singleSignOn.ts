// A sign-in at a provider with a preset. The server does the work, and this tab only carries its state there and back.
import type { Issuer } from "../../api/oidc";
import { notice, signIn } from "../../api/session";
import { callSessionService, rememberTenant } from "./methods";

/** What a tab stores while it is at the provider. `attempt` is encrypted, and `back` is the path to return to. */
export interface PendingSignOn {
  by: Issuer;
  state: string | null;
  attempt: string;
  back: string;
}

const pendingKey = "granary.sign-on";

/** The channel on which the window of a test sign-in reports the address at which it has arrived. */
export const testChannel = "granary.test-sign-in";

export function stateOf(url: string): string | null {
  return new URL(url).searchParams.get("state");
}

export async function beginSignOn(by: Issuer, back: string): Promise<void> {
  const { authorizationUrl, attempt } = await callSessionService<{ authorizationUrl: string; attempt: string }>(
    "BeginSingleSignOn",
    { tenant: by.tenant },
  );

  // The browser would come back to another origin, which does not have this tab's state.
  const returnsTo = new URL(new URL(authorizationUrl).searchParams.get("redirect_uri") ?? location.href).origin;
  if (returnsTo !== location.origin) {
    throw new Error(
      `To sign in with ${by.name}, open the console at ${returnsTo}. If that is wrong, ask the operator to set public_url.`,
    );
  }

  const pending: PendingSignOn = { by, state: stateOf(authorizationUrl), attempt, back };
  sessionStorage.setItem(pendingKey, JSON.stringify(pending));
  location.assign(authorizationUrl);
}

/** Returns the sign-in that a callback belongs to, if this tab has started it, and removes it. */
export function takeSignOn(callbackUrl: string): PendingSignOn | undefined {
  const pending: PendingSignOn | null = JSON.parse(sessionStorage.getItem(pendingKey) ?? "null");
  if (!pending || pending.state !== stateOf(callbackUrl)) {
    return undefined;
  }
  sessionStorage.removeItem(pendingKey);
  return pending;
}

export async function finishSignOn({ by, attempt }: PendingSignOn, callbackUrl: string): Promise<void> {
  // It has no tokens to renew. It only lets the console offer to sign out of the provider too.
  const login = { by, token: "", renewAt: 0, endsAt: 0 };
  try {
    const { session } = await callSessionService<{ session: { token: string } }>("FinishSingleSignOn", {
      attempt,
      callbackUrl,
    });
    rememberTenant(by.tenant ?? "");
    signIn("tenant", session.token, { ...login, token: session.token });
  } catch (error) {
    // Somebody who came with the wrong account would otherwise get that one again.
    const { message, cause } = error as Error;
    notice.set({ problem: message, left: cause === "SSO_REJECTED" ? [login] : [] });
  }
}
