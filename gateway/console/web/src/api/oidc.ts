// The OpenID Connect authorization code flow with PKCE, for the server's issuers and for providers without a preset.
// Their users need not be members, and so cannot have a session. Import it lazily: most visits do not need it.
import { sleep } from "@granary/retry";
import * as oauth from "oauth4webapi";
import { serverUrl } from "./connection";
import { postThroughRelay } from "./relay";
import { getLogin, type Kind, storeLogin } from "./session";
import { fetchTenantIssuer } from "./tenantIssuer";

/** An identity provider, as the server's package signin describes it. */
export interface Issuer {
  issuer: string;
  name: string;
  clientId: string;
  scope: string;
  parameters?: Record<string, string>;
  /** Whether API calls use the ID token instead of the access token. */
  idToken: boolean;
  operator: boolean;
  /** Set for a tenant's own provider, and missing for the issuers in the server's configuration. */
  tenant?: string;
  /** The server performs the sign-in, and the browser gets none of the provider's tokens. */
  server?: boolean;
  /** Missing until the server has reached the issuer. */
  endpoints?: {
    authorization_endpoint: string;
    token_endpoint: string;
    revocation_endpoint?: string;
    end_session_endpoint?: string;
  };
}

/** The tokens from an issuer. Times use this browser's clock. */
export interface Login {
  by: Issuer;
  token: string;
  idToken?: string;
  refreshToken?: string;
  renewAt: number;
  endsAt: number;
}

/** The state that a tab stores during the redirect to the issuer. */
interface Attempt {
  by: Issuer;
  state: string;
  nonce: string;
  verifier: string;
  back: string;
}

const attemptKey = "granary.attempt";

function redirectUriOf({ tenant }: Issuer): string {
  return `${serverUrl}/console/sign-in${tenant ? `/tenants/${tenant}` : ""}`;
}

function serverAndClient(by: Issuer): [oauth.AuthorizationServer, oauth.Client] {
  return [{ issuer: by.issuer, ...by.endpoints }, { client_id: by.clientId }];
}

function requestOptions({ parameters, tenant }: Issuer): oauth.TokenEndpointRequestOptions {
  return {
    signal: AbortSignal.timeout(15_000),
    additionalParameters: parameters?.resource ? { resource: parameters.resource } : {},
    // The server offers no endpoint without TLS, except on loopback.
    [oauth.allowInsecureRequests]: true,
    [oauth.customFetch]: tenant ? (url, request) => postThroughRelay(tenant, url, request) : undefined,
  };
}

/** Redirects to the issuer. `back` is the console path to return to. */
export async function begin(by: Issuer, back: string): Promise<void> {
  if (!isSecureContext) {
    throw new Error(`To sign in with ${by.name}, open the console over HTTPS.`);
  }
  if (!by.endpoints) {
    throw new Error(`The server cannot reach ${by.name}. Try again in a moment.`);
  }
  const attempt: Attempt = {
    by,
    back,
    state: oauth.generateRandomState(),
    nonce: oauth.generateRandomNonce(),
    verifier: oauth.generateRandomCodeVerifier(),
  };
  const query = {
    ...by.parameters,
    client_id: by.clientId,
    redirect_uri: redirectUriOf(by),
    response_type: "code",
    scope: by.scope,
    state: attempt.state,
    nonce: attempt.nonce,
    code_challenge: await oauth.calculatePKCECodeChallenge(attempt.verifier),
    code_challenge_method: "S256",
  };
  const address = new URL(by.endpoints.authorization_endpoint);
  for (const [name, value] of Object.entries(query)) {
    address.searchParams.set(name, value);
  }
  sessionStorage.setItem(attemptKey, JSON.stringify(attempt));
  location.assign(address);
}

/** Returns the sign-in attempt that a callback belongs to, and removes it so that it is used only once. */
export function takeAttempt(answer: URLSearchParams): Attempt {
  const attempt: Attempt | null = JSON.parse(sessionStorage.getItem(attemptKey) ?? "null");
  if (!attempt || attempt.state !== answer.get("state")) {
    throw new Error("This sign-in has expired or was started in another tab. Sign in again.");
  }
  sessionStorage.removeItem(attemptKey);

  // A provider may have forwarded the user to another one, whose code it must not get (RFC 9700, section 4.4).
  if (location.origin + location.pathname !== redirectUriOf(attempt.by)) {
    throw new Error(`You started to sign in with ${attempt.by.name}, but another provider answered. Sign in again.`);
  }
  return attempt;
}

/** Exchanges the authorization code in a callback for tokens. */
export async function finish({ by, state, nonce, verifier }: Attempt, answer: URLSearchParams): Promise<Login> {
  try {
    const checked = oauth.validateAuthResponse(...serverAndClient(by), answer, state);
    const response = await oauth.authorizationCodeGrantRequest(
      ...serverAndClient(by),
      oauth.None(),
      checked,
      redirectUriOf(by),
      verifier,
      requestOptions(by),
    );
    return loginFrom(
      by,
      await oauth.processAuthorizationCodeResponse(...serverAndClient(by), response, { expectedNonce: nonce }),
    );
  } catch (error) {
    const told = error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError;
    throw new Error(
      `Sign-in with ${by.name} failed: ${told ? (error.error_description ?? error.error) : (error as Error).message}`,
    );
  }
}

function loginFrom(by: Issuer, given: oauth.TokenEndpointResponse, before?: Login): Login {
  const idToken = given.id_token ?? before?.idToken;
  const claims = by.idToken && oauth.getValidatedIdTokenClaims(given);
  const life = 1000 * (claims ? claims.exp - claims.iat : (given.expires_in ?? 300));
  // The token expires earlier than its lifetime suggests: issuers round to seconds, and the response took
  // time.
  const endsAt = Date.now() + life - Math.min(10_000, life / 3);
  const token = (by.idToken && idToken) || given.access_token;
  return {
    by,
    idToken,
    endsAt,
    token: by.tenant ? `${by.tenant}~${token}` : token, // the prefix tells the server whose provider checks it
    refreshToken: given.refresh_token ?? before?.refreshToken,
    renewAt: endsAt - Math.min(60_000, life / 6),
  };
}

/**
 * Renews a token that is about to expire. A lock serializes calls and tabs, because issuers revoke a login
 * whose refresh token is reused.
 */
export async function renew(kind: Kind): Promise<void> {
  await navigator.locks.request(`granary.renew.${kind}`, async () => {
    const before = getLogin(kind);
    if (!before?.refreshToken || before.renewAt > Date.now()) {
      return;
    }
    const next = await refreshLogin(before, before.refreshToken);
    // The user may have signed out meanwhile.
    if (getLogin(kind)?.token === before.token) {
      storeLogin(kind, next);
    }
    // Keep the lock a little longer: other tabs see localStorage changes with a delay.
    await sleep(100);
  });
}

async function refreshLogin(before: Login, refreshToken: string): Promise<Login> {
  const { by } = before;
  try {
    const response = await oauth.refreshTokenGrantRequest(
      ...serverAndClient(by),
      oauth.None(),
      refreshToken,
      requestOptions(by),
    );
    return loginFrom(by, await oauth.processRefreshTokenResponse(...serverAndClient(by), response), before);
  } catch (error) {
    const isRefused = error instanceof oauth.ResponseBodyError && error.status !== 429;
    if (isRefused || (await isWithdrawn(by))) {
      return { ...before, refreshToken: undefined }; // the session ends when its token expires
    }
    if (Date.now() < before.endsAt) {
      return { ...before, renewAt: Math.min(before.endsAt, Date.now() + 10_000) };
    }
    throw new Error(`${by.name} is unavailable, so your session cannot be refreshed.`);
  }
}

/** Reports whether a tenant has removed or replaced the provider of a login. */
async function isWithdrawn({ tenant, endpoints }: Issuer): Promise<boolean> {
  if (!tenant) {
    return false;
  }
  return fetchTenantIssuer(tenant).then(
    (now) => now?.endpoints?.token_endpoint !== endpoints?.token_endpoint,
    () => false,
  );
}

export async function revoke({ by, refreshToken }: Login): Promise<void> {
  if (refreshToken && by.endpoints?.revocation_endpoint) {
    await oauth.revocationRequest(...serverAndClient(by), oauth.None(), refreshToken, requestOptions(by));
  }
}
