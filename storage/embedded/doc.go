// Package embedded stores all of a single node's data in one folder: journals, chunks and vectors in SQLite,
// and large blobs in files. It implements the interfaces of internal/domain/storeapi and passes the
// storage/storagetest conformance suite.
//
//	DIR/granary.db    the database, with its write-ahead log (WAL)
//	DIR/blobs/ab/…    blobs above 64 KiB, named by generated UUIDs
//	DIR/tmp/…         blobs that are still being written
//	DIR/reserve       emergency space for a full disk, see reserve
//	DIR/restoring/…   the store that a restore is building
//	DIR/LOCK          held by the one process that uses the folder
//
// Authority: each grain's owner row. An append conditionally updates that row (epoch, activation and head must
// match, and the grain must not be released), and inserts the batch only if the update changed a row. All of it
// runs in one savepoint of the single writer's transaction, so nothing can come in between. The PostgreSQL
// store runs the same logic as one statement.
//
// Writes use group commit. One goroutine owns the only write connection, and commits the queued operations
// together: one fsync (synchronous=FULL) for all, and a savepoint for each. Large writes are split into parts
// of about a megabyte, and a transaction takes at most one such part, which bounds how long small commits wait.
// Data that is written in parts (an attempt's chunks, large search indexes) gets a new generation number, and
// becomes visible through one small update at the end. Parts that a crash leaves behind are garbage collected.
//
// Reads use their own connections and never wait for the writer.
//
// Invariants: INV1–INV5 of the journal, and these meanings of results:
//
//	nil               the transaction is on disk
//	ErrUnavailable    nothing of the operation is visible, now or later
//	ErrFull           the same, because the disk is full
//	ErrInDoubt        the commit itself failed; read the journal again
//	ErrFenced         the owner row does not name this activation, the head moved,
//	                  or an idempotency key of the batch was already applied
//
// Erase hides a grain's rows in one commit and then deletes them in batches. Freed pages are reused, and
// returned to the file system over time. Making their old contents unreadable is the job of the encryption
// layer above.
package embedded
