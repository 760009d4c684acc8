// Package ingest processes documents. A [Job] is one run over one version of a document:
//
//	fetch ─▶ parse ─▶ chunk ─▶ store chunks ─▶ embed in batches ─▶ index
//	  │                            │                                 │
//	FetchedReport             ChunkedReport                     IndexedReport
//
// The run of an archive stores its files and sends them in [MembersReport]s, instead of chunks.
//
// Text that a paid service derives from a source is stored as it arrives, and sent in [DerivedReport]s.
//
// A [Batch] does the same for many small documents at once.
//
// A [Build] reindexes a document for another generation. [Job.Forecast] predicts processing time from
// a cost model that the node's runs feed.
//
// Each of them is the [Task] of a child actor. In a cluster, parsing and embedding may run on other nodes, see
// placement.go and package offload.
//
// Authority: none. A run writes blobs, chunks and vectors, but searches see them only after the
// knowledge base has committed the run's [Report]. A run is a goroutine of a child actor, and may
// briefly outlive its activation.
//
// Invariants (IDs as in ARCHITECTURE.md):
//   - Chunks and vectors are written under the fence that the run began with. A run that loses the
//     fence does not fail the document: the next owner resumes it.
//   - A run reports only what is stored, and checks that the attempt is complete before it sends
//     IndexedReport (INV9).
//   - Stored chunks and vectors are checkpoints. A crash repeats at most one batch of embeddings.
//   - Every run is registered in [Runs] while it can write, so that an erasure can wait for it.
//
// # Steps
//
// A run takes a fairly shared slot for each unit of work (package sched), and its CPU time from the node's gate.
// Wherever a step runs, only the owner stores and commits its result.
//
//   - Fetching checks the address at each redirect. If the source has not changed, document.unchanged ends the run.
//   - Parsing runs in a child process. A recording is instead decoded by ffmpeg in that sandbox, and sent to the
//     transcription service in parts (recording.go).
//   - Before chunking, an LLM may describe the figures (describe.go).
//   - Embedding also writes the vectors to Qdrant, if that is used. The vectors of an external model are part of
//     the source, and are only copied (own_vectors.go).
//
// The documents of a Batch share commits, embedding calls and one index segment. A [BuildBatch] reindexes small
// documents with the same steps.
//
// Derived text, which includes the results of OCR (ocr.go), is one more blob of the document. The event
// document.derived replaces it after each part (derived.go). A retry or a reindex reads it instead of paying again,
// and it becomes garbage with its source.
//
// # Tests
//
// Tests that run this package on a node are in the parent directory: actors/ingest_*_test.go.
package ingest
