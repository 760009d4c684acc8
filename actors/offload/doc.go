// Package offload runs the costly steps of document processing on any node of a cluster: parsing, with its OCR, and
// embedding with a model that runs in the process.
//
//	owner                                  helper (a host or a worker)
//	run ─▶ Dispatcher ── Step ───────────▶ Server ─▶ fair slot ─▶ parser or model
//	          │       ◀─ StepResult ───────┘
//	          └─▶ the owner's own slot, if that is as free, or if no helper succeeds
//
// There is no shared queue. A step goes to the node with the shortest one, and waits in that node's fair scheduler. A
// run holds a permit for each step in progress, so a tenant's concurrency limit bounds its steps on all nodes together.
// Only a long scan has several at a time, each for a range of its pages.
//
// Authority: none. A step is a function of its input and writes nothing. The owner stores and commits the result.
//
// Invariants:
//   - A helper returns the result that the owner would compute, or none.
//   - Only the owner's own failure counts against a document. A step that fails on a helper runs on the owner next.
//   - A step is lost on at most two helpers, so an input that kills nodes does not tour the cluster.
//   - A helper keeps nothing of a step once that is answered or cancelled.
package offload
