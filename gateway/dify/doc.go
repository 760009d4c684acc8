// Package dify implements Dify's External Knowledge API, through which Dify queries a knowledge base like one of its
// own.
//
// Authority: none. Each request becomes one search by its caller.
//
// Invariants:
//
//   - Nothing is revealed before the API has accepted the credential.
//   - The values of a condition are quoted in the resulting filter.
package dify
