// Package postgres stores the journals, blobs, chunks and vectors of a cluster in PostgreSQL. It implements the
// interfaces of internal/domain/storeapi and passes the storage/storagetest conformance suite.
//
// Authority: each grain's owner row on the primary. An append is a single autocommit statement. It
// conditionally updates that row (epoch, activation and head must match, and the grain must not be released),
// and the batch's inserts depend on the row that the update returns:
//
//	WITH fenced AS (UPDATE owner SET head = head + n WHERE … RETURNING …),
//	     ev     AS (INSERT INTO events … FROM fenced, unnest(…)), …
//	SELECT … FROM fenced                   no row: fenced, nothing written
//
// The update locks the row until the commit, and a waiting statement re-evaluates its condition once it gets
// the lock. A takeover therefore either waits for an append in flight and replays it, or goes first and fences
// it. A write of the old owner never becomes visible after the new owner has read its head. Under READ
// COMMITTED, neither a plain read of the owner row (EXISTS) nor FOR KEY SHARE would guarantee that. Snapshots,
// indexes and erasures lock the row FOR UPDATE.
//
// A statement's snapshot is taken when it begins, which can be before it gets the lock. Inserts and updates
// re-check their rows, but deletions miss rows that were committed in between. An owner therefore sends one
// batch at a time, and an erasure takes the lock in a separate statement before it deletes.
//
// Writing chunks and vectors takes longer than an owner row may stay locked. Their writers take the scope's
// advisory lock in shared mode, then check the fence, and hold the lock until the commit. A new owner that
// lists or deletes rows first takes the lock exclusively. That waits for all writers that passed an earlier
// fence, and later ones are rejected.
//
// # Clusters
//
// Renew, Swap and Acquire implement the operations of cluster/protocol, each as one call of an SQL function
// (migration 4). One advisory lock protects the view. Swap holds it exclusively until its commit. Renew and
// Acquire hold it shared while they read the view and then the clock. A lease therefore never begins, and a
// grain is never acquired, under a view whose successor is committed. The lock order is owner row, view,
// leases. The holder of the view lock never waits for a client or an owner row.
//
// Leases and the view have their own connections and timeouts, so that commits cannot delay a renewal. They use
// the server's clock. If that clock is set back, or is behind on a promoted standby, grain failover is delayed
// by the same amount. Nodes leave a tenth of each lease unused. If the clock jumps ahead by more than that, a
// grain can be taken over while its previous owner still serves reads.
//
// # Failovers and copies
//
// A store is bound to one history of the database (anchor.go). When a connection leads to a promoted standby or
// a restored database, the store disconnects permanently, see [Store.Replaced]. [Store.Claim] distinguishes the
// cluster's own database from a copy of it (lineage.go).
//
// # Tenant isolation
//
// No pooled session runs as the login role. Tenants' statements run as a role that row-level security limits to
// the tenant that is set before each statement (scope.go). Cross-tenant work runs as another role, through
// Store.crossTenant, for one of the purposes listed there. A new table with a tenant column gets its policies
// automatically at the next start. Any other table must be listed in isolation_test.go.
//
// # Timeouts and errors
//
// Session settings bound all waiting: lock_timeout 1 s, statement_timeout 5 s,
// idle_in_transaction_session_timeout 2 s (the longest that a process suspended inside a transaction can block
// a takeover), and transaction_timeout 10 s on PostgreSQL 17 and later. Bulk data has its own pool with longer
// timeouts, so that it neither starves commits of connections nor times out.
//
// While the server is unreachable, a circuit breaker on each of these two pools rejects tenants' statements
// immediately (breaker.go). The breakers never block leases, the view, or acquiring and releasing grains.
//
// A refused connection is no outage while the pool has others: operations wait for those (shortage.go). Behind a
// session pooler, settings are sent as statements (pooler.go).
//
// Invariants: INV1–INV5 of the journal, and these meanings of results:
//
//	nil               the server has committed (synchronous_commit is never off)
//	ErrUnavailable    nothing of the operation was written, now or later
//	ErrInDoubt        the response to a write was lost; read the journal again
//	ErrFenced         the owner row does not name this activation, the head moved,
//	                  or an idempotency key of the batch was already applied
//
// A commit that has begun runs to its end, for at most 5 s, even if its caller's context is canceled. Expiry
// and garbage collection use the server's clock.
package postgres
