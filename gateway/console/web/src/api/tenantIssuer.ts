import { serverUrl } from "./connection";
import type { Issuer } from "./oidc";

/** Returns a tenant's own identity provider, or null if it has none that the console can use. */
export async function fetchTenantIssuer(tenant: string): Promise<Issuer | null> {
  if (!/^[a-z0-9-]{1,63}$/.test(tenant)) {
    return null;
  }

  const response = await fetch(`${serverUrl}/console/sign-in/ways/${tenant}`, { signal: AbortSignal.timeout(30_000) });
  if (!response.ok) {
    throw new Error("Single sign-on is unavailable right now. Try again in a moment.");
  }
  const { issuer }: { issuer?: Issuer } = await response.json();
  return issuer ?? null;
}
