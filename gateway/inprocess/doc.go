// Package inprocess lets handlers of other protocols, such as MCP, call the methods of the
// API as its clients: with the credential, address and request id of whoever called them,
// and through everything that a call over the wire goes through.
//
// Authority: none. What a caller may do, and what a call costs, is decided by the API.
//
// Invariants:
//
//   - A handler has no credential of its own: what it asks for is asked by its caller.
//   - Each call is in the audit, counts against the tenant's limits, and has the request id
//     of the HTTP request that led to it.
package inprocess
