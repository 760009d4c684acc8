// Package auditchain makes a tenant's audit log tamper-evident. It creates signed checkpoints over the
// tenant's hash chains, exports them, and verifies an export on a server or offline. It uses only
// the interfaces of package storeapi and needs no network.
//
// Hash chains (journals and access streams) prove that no entry was modified. They cannot prove
// that a chain was not rebuilt or truncated; checkpoints do. A checkpoint contains the head of
// every chain and the hash of the previous checkpoint, and is signed with a key that the database
// does not have.
//
// The verifier reports the first broken link and its cause; a removed beginning, middle or end; a
// missing chain; and a checkpoint that is missing, modified, signed with another key or older than
// its predecessor. It cannot detect a rollback of the whole database on its own. To detect that,
// keep the number and hash of the last checkpoint elsewhere (Report.Last).
//
// Compaction changes how the store keeps access records, but neither the records nor their hashes.
//
// Erasing a journal does not break its chain, which continues from the anchor in the owner row.
// Erasures are reported so that an auditor can compare them with the access records.
package auditchain
