// Package gateway is the API server of a node: one HTTP handler for Connect, gRPC and gRPC-Web (A6), with adapters
// for other protocols. It holds the server, its routes and its interceptors. Package caller authenticates, and the
// packages below service and transfer implement the RPCs.
//
// Authority: none over data or the cluster. Grains decide the responses; the gateway decides only who may call. It
// keeps no state between requests: multipart uploads and event streams resume from tokens that the client holds,
// so any node can serve the next request.
//
// Invariants:
//
//   - The tenant of every call to a grain comes from the verified credential, never from the request (INV13).
//   - Operators have their own server on the same port. No credential is valid for both.
//   - An RPC without a row in the permission table is not served.
//   - Only the text of a [apierror.Error] reaches a client. Other errors are logged and returned as INTERNAL with a request id.
//   - Uploads are streamed, never buffered whole.
//   - A blob is deleted only after a grain has rejected it. Otherwise garbage collection removes it if it is unclaimed.
//
// A request passes, outermost first: connection deadlines, CORS, request id, tracing, access log, audit log, error
// encoding, panic recovery, deadline, authentication, the disk-full check, validation, ETags, the handler. The
// deadline comes before authentication, which may wait for the tenant. Recovery comes after the logs, so that a
// panic is logged like any other error.
//
// The calls of SessionService arrive without a credential. Its requests name a tenant, and prove a
// password, a link or a sign-in at that tenant's identity provider. The operators' RPCs are in service/operator.
//
// In a cluster, a step that fails for lack of the database or another node is repeated for a few seconds, if that
// is safe (package outage).
package gateway
