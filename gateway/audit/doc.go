// Package audit is one node's audit log. Each call's record is on the local disk before the response is sent, and in
// the store soon after (I1).
//
// The log tolerates an unavailable store, but not a failing disk: a record that cannot be written fails its request,
// and later ones fail fast until writes work again. Concurrent records share one fsync (group commit); a lone caller
// writes directly.
//
//	Record ──▶ (queue) ──▶ chained, written, synced ──▶ Record returns
//	                          segments ──▶ store (in batches, again until it took them) ──▶ segment removed
//
// Segments are preallocated with zeros, each while the previous one is in use. Making a record durable thus takes one
// disk write and no commit of the file system's journal, and a full disk is detected half a segment ahead. The
// remaining space is reserved for calls in flight, and new calls are rejected. They are also rejected when the backlog
// for the store exceeds its limit.
//
// Authority: the log numbers and chains records per (tenant, stream). A stream is one run of the log. It continues
// under the next name (name/1, name/2 …) after a failed write, whose records may or may not be on disk, and when more
// tenants were served than are kept in memory, so no number is used twice. The store keeps the first record of each
// number, which makes shipping idempotent.
//
// Records of unauthenticated callers are rate limited. Calls beyond the limit are counted, and the count is recorded.
package audit
