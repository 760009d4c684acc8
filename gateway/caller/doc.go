// Package caller authenticates the caller of an RPC, checks its role and counts its calls. A credential is an access
// token, an API key, a scoped token or an operator's token.
//
// Authority: who may call a method at all. The grain makes the final decision about a knowledge base or document.
//
// Invariants:
//
//   - What a tenant reports about a caller is cached for less than a second, so a revocation takes effect on every
//     node within one.
//   - If the tenant is unavailable, only a search that allows stale results is admitted.
//   - Every invalid credential gets the same error. A forged one activates no grain, except that of an existing
//     tenant whose identity provider it names, which is rate limited.
package caller
