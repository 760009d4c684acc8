import { recoveryCodes, signIn } from "../../api/session";
import { callSessionService, rememberTenant } from "./methods";

export interface Credentials {
  tenant: string;
  email: string;
  password: string;
}

/** A key for an authenticator app. `qrCode` is a PNG in base64. */
export interface Setup {
  id: string;
  secret: string;
  uri: string;
  qrCode: string;
}

/** The fields of a request that prove a second factor, or confirm a new one. */
export interface CodeFields {
  code?: string;
  newSecondFactor?: { id: string; code: string };
}

/** A sign-in for which the server may want more than the password. */
export interface Attempt {
  send(fields: CodeFields): Promise<void>;
  prepare(): Promise<Setup>;
}

/** An attempt that waits for a code. With `setup`, that is the first code of a new key. */
export interface Unfinished {
  attempt: Attempt;
  setup?: Setup;
}

async function startSession(tenant: string, method: string, request: object): Promise<void> {
  const response = await callSessionService<{ session: { token: string }; recoveryCodes?: string[] }>(method, request);
  rememberTenant(tenant);
  signIn("tenant", response.session.token);
  recoveryCodes.set(response.recoveryCodes ?? []);
}

/** Sends an attempt without a code. Returns null if that has signed the member in. */
export async function beginAttempt(attempt: Attempt): Promise<Unfinished | null> {
  try {
    await attempt.send({});
    return null;
  } catch (error) {
    switch ((error as Error).cause) {
      case "CODE_REQUIRED":
        return { attempt };
      case "SECOND_FACTOR_REQUIRED":
        return { attempt, setup: await attempt.prepare() };
      default:
        throw error;
    }
  }
}

export function attemptWithPassword(credentials: Credentials): Attempt {
  return {
    prepare: () => prepareSecondFactor(credentials),
    send: (fields) =>
      fields.newSecondFactor
        ? changeSecondFactor(credentials, fields)
        : startSession(credentials.tenant, "SignIn", { ...credentials, ...fields }),
  };
}

export function attemptWithLink(tenant: string, token: string, password: string, onAccepted: () => void): Attempt {
  return {
    prepare: () => callSessionService("PrepareSecondFactor", { invitationToken: token }),
    send: (fields) => startSession(tenant, "AcceptInvitation", { token, password, ...fields }).then(onAccepted),
  };
}

export function fetchInvitation(token: string): Promise<{ tenant: string; email: string }> {
  return callSessionService("GetInvitation", { token });
}

export function changePassword(credentials: Credentials, newPassword: string, code: string): Promise<void> {
  return startSession(credentials.tenant, "ChangePassword", { ...credentials, newPassword, code });
}

export function prepareSecondFactor(credentials: Credentials): Promise<Setup> {
  return callSessionService("PrepareSecondFactor", credentials);
}

export function changeSecondFactor(
  credentials: Credentials,
  change: CodeFields & { newRecoveryCodes?: true; remove?: true },
): Promise<void> {
  return startSession(credentials.tenant, "ChangeSecondFactor", { ...credentials, ...change });
}
