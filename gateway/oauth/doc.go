// Package oauth is the protocol of the authorization server with which members connect MCP clients as themselves: OAuth
// 2.1 as the authorization specification of MCP profiles it. It parses, validates and encodes with zitadel/oidc.
//
//	app ─▶ /oauth/register, or a client id that is the URL of a metadata document
//	    ─▶ /oauth/authorize ─▶ console: sign-in, consent ─▶ AppService.DecideAuthorization ─▶ app, with a code
//	    ─▶ /oauth/token ─▶ AppService.IssueAppTokens
//	    ─▶ /mcp, with the access token
//
// Authority: it decides which clients and requests are valid. Package service/apps issues the tokens, and the tenant's
// grain knows which apps are connected.
//
// Invariants:
//
//   - A caller without a credential makes the server store nothing and fetch nothing.
//   - A browser is sent to a client only after a member has decided, so the server is no open redirector.
//   - Every code is bound to a client, a redirect URI and a PKCE challenge of the method S256.
package oauth
