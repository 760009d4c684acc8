// Package actors wires up the grains of a node. A grain is a virtual actor: the cluster
// activates it on demand on one node, and passivates it when it is idle. There is one grain for
// each tenant and one for each knowledge base.
//
// This package has no behavior of its own. [New] splits a [Config] among the packages below it,
// and [Grains.Stats] adds up their counters.
//
//	kbgrain      the knowledge base: documents, searches, reindexing, erasure
//	tenantgrain  the tenant: settings, access, quotas, files, webhooks
//	grain        the lifecycle that both share: load, fence, commit, idempotency, wake-ups
//
//	kbindex      the search index of a knowledge base in memory
//	retrieval    one search
//	ingest       one run over a document: fetch, parse, chunk, embed
//	drafts       previews and estimates
//	sourcesync   one run of a connector
//	webhook      the delivery of a tenant's events
//	kbread       pages of documents, and ranges of their text
//	kbimages     images of pages and figures
//	kbtables     spreadsheets and records as tables
//	multisearch  searches in several knowledge bases, and paged ones
//	replication  the replicas of a knowledge base, and the routing of searches to them
//	offload      parsing and embedding on other nodes
//	redaction    removes the names and metadata of erased documents from a journal
//	restore      copies a tenant or knowledge base from a backup
//	vectorcheck  compares an external vector store with the documents
//
//	sched        a node's fair CPU slots and a tenant's concurrency permits
//	ratelimit    a node's share of the rate limits
//	models       the embedding models that a node offers
//	supervise    restarts with exponential backoff
//
// Every grain handles a write in the same way. It asks the rules in package kb for events,
// appends them to its journal, and replies once they are committed:
//
//	call ─▶ rule ─▶ events ─▶ state ─▶ journal ─▶ effects ─▶ reply
//
// Each grain lists what it serves in its file operations.go. Package grain documents the
// lifecycle and its invariants, and ARCHITECTURE.md has the allowed imports.
//
// # Tests
//
// Most behavior needs a running grain, so most tests of the packages above are in this directory.
// A file's prefix names the package that it tests: kbgrain_eraser_test.go tests kbgrain's eraser.
// The files harness*_test.go hold what they share: withEnv runs a test on one node, withCluster on
// two, and faults injects failures into the stores. Unit tests are in the packages themselves.
package actors
