// Package peers benchmarks Granary against other libraries in the same run: grain calls
// against protoactor's cluster and grpc-go, and search against bleve, chromem-go and SQLite FTS5.
// It is a module of its own, so that the server does not depend on them.
// lancedb_peer.py and tantivy_peer.py are the peers of "bench lancedb" in cmd/dev/bench.
//
//	go test -C tools/peers -run '^$' -bench P1 -benchtime 5x
//	go test -C tools/peers -run '^$' -bench P4
package peers
