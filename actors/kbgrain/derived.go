package kbgrain

import (
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
)

// receiveDerived makes a blob the derived text of a document's source. The text depends only on the source, so it is
// accepted from any run or build of this activation.
func (r *runner) receiveDerived(m *ingest.DerivedReport) {
	if !r.CanDecide() || m.Epoch != r.Fence().Epoch || r.kb.Phase() != kb.PhaseActive {
		r.collector.discard(m.Blob)
		m.Decided <- false
		return
	}

	events, err := r.kb.Documents.Derive(m.Doc, m.Source, m.Blob)
	if err != nil {
		// The document may be being erased. As garbage, the blob holds back the receipt until it is gone.
		r.collector.collect(kb.Garbage{Blobs: []string{m.Blob}})
		m.Decided <- false
		return
	}

	r.host.record(events, func(err error) { m.Decided <- err == nil })
}

// forwardDerived passes on the only report of a build that the knowledge base needs.
func (r *rebuilder) forwardDerived(report any) {
	if m, ok := report.(*ingest.DerivedReport); ok {
		r.Tell(m)
	}
}
