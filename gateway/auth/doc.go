// Package auth verifies JSON Web Tokens: those signed with the servers' own Ed25519 key, which [Authority] also issues,
// and those of the configured issuers. [Tokens] accepts both; it is a [caller.Verifier] and a
// [caller.OperatorVerifier]. [Providers] verifies those of tenants' own identity providers.
//
// Authority: anyone who can read the servers' key can impersonate any caller, so a key file with loose permissions is
// rejected. An issuer can authenticate only the tenants that its configuration allows. A tenant's provider can
// authenticate only that tenant, and never an operator.
//
// Invariants:
//
//   - A token is verified only with the keys and algorithms of its own issuer. It cannot name or embed its verification
//     key.
//   - Tenants' and operators' tokens have different audiences, so none is valid for both.
//   - What is verified is what is used: a token is parsed once, and rejected if parsers could disagree on it.
//   - exp is required. Only fully verified tokens are cached, and never beyond their exp.
package auth
