import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import Provider, { type Configuration } from "oidc-provider";

const page = (body: string): string => `<!doctype html><title>Issuer</title>${body}`;

/** A real OpenID provider on loopback. It requires PKCE, and revokes a login whose refresh token is reused. */
export class Issuer {
  url = "";
  /** The lifetime of the tokens that it issues next. */
  tokenSeconds = 3600;
  /** The grant types that it has served, and "revoked" for each revocation. */
  events: string[] = [];
  /** While set, every request gets a 503. */
  down = false;
  private readonly http = createServer();

  constructor(
    private readonly audience: string,
    public claims: Record<string, unknown>,
    private readonly redirectPath = "/console/sign-in",
  ) {}

  async start(): Promise<this> {
    await once(this.http.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.http.address() as AddressInfo).port}`;
    const provider = new Provider(this.url, this.configuration());
    provider.on("grant.success", ({ oidc }) => this.events.push(String(oidc.params?.grant_type)));
    provider.on("grant.revoked", () => this.events.push("revoked"));
    const serve = provider.callback();
    this.http.on("request", (request, response) => {
      if (this.down) {
        response.writeHead(503).end();
      } else if (request.url?.startsWith("/interaction/")) {
        void this.interact(provider, request, response);
      } else {
        void serve(request, response);
      }
    });
    return this;
  }

  stop(): void {
    this.http.close().closeAllConnections();
  }

  /** Returns the issuer's entry for auth.issuers. */
  entry(console: object): object {
    const client = { client_id: this.audience, parameters: { resource: "urn:granary" }, ...console };
    return {
      issuer: this.url,
      audiences: [this.audience],
      algorithms: ["RS256"],
      discovery: true,
      leeway: "0s",
      scopes: ["kb"],
      console: client,
    };
  }

  private configuration(): Configuration {
    const { audience } = this;
    const seconds = (): number => this.tokenSeconds;
    return {
      // "native" allows any loopback port, since the server's is not known yet.
      clients: [
        {
          client_id: audience,
          application_type: "native",
          token_endpoint_auth_method: "none",
          grant_types: ["authorization_code", "refresh_token"],
          redirect_uris: [`http://127.0.0.1${this.redirectPath}`],
        },
      ],
      jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
      // Cookies are shared across ports, so each issuer needs its own cookie name.
      cookies: { keys: [randomUUID()], names: { session: audience }, long: { sameSite: "lax" } },
      claims: { openid: ["sub", "tenant", "roles"] },
      conformIdTokenClaims: false,
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...this.claims }) }),
      extraTokenClaims: () => this.claims,
      clientBasedCORS: () => true,
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      pkce: { required: () => true },
      ttl: {
        AccessToken: seconds,
        IdToken: seconds,
        RefreshToken: 3600,
        Grant: 3600,
        Session: 3600,
        Interaction: 3600,
      },
      // The provider's default pages would load fonts from the internet.
      renderError: (context, error) => {
        context.body = error;
      },
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true },
        resourceIndicators: { getResourceServerInfo: () => ({ scope: "kb", audience, accessTokenFormat: "jwt" }) },
        rpInitiatedLogout: {
          logoutSource: (context, form) => {
            context.body = page(
              `${form}<button form="op.logoutForm" name="logout" value="yes">End the session</button>`,
            );
          },
          postLogoutSuccessSource: (context) => {
            context.body = page("The session has ended");
          },
        },
      },
    };
  }

  private async interact(provider: Provider, request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.url?.endsWith("?allow")) {
      const grant = new provider.Grant({ accountId: "user-1", clientId: this.audience });
      grant.addOIDCScope("openid");
      grant.addResourceScope("urn:granary", "kb");
      await provider.interactionFinished(request, response, {
        login: { accountId: "user-1" },
        consent: { grantId: await grant.save() },
      });
    } else if (request.url?.endsWith("?deny")) {
      await provider.interactionFinished(request, response, { error: "access_denied", error_description: "<b>no</b>" });
    } else {
      response.setHeader("Content-Type", "text/html").end(page('<a href="?allow">Allow</a> <a href="?deny">Deny</a>'));
    }
  }
}
