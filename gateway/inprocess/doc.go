// Package inprocess lets protocol adapters, such as MCP, call the API in process. Calls carry the original caller's
// credential, address and request id, and pass all interceptors.
//
// Authority: none. What a caller may do, and what a call costs, is decided by the API.
//
// Invariants:
//
//   - An adapter has no credential of its own, and always acts as its caller.
//   - Each call is audited, counts against the tenant's limits, and has the request id of the HTTP request that caused
//     it.
package inprocess
