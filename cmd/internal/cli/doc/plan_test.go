package doc

import (
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// K2: a renamed file keeps its document, and so its access rule, even if it must be uploaded again.
func TestARenamedFileKeepsItsDocumentWhenUploaded_K2(t *testing.T) {
	const queued = granaryv1.DocumentState_DOCUMENT_STATE_QUEUED
	for name, c := range map[string]struct {
		forceUpload   bool
		state         granaryv1.DocumentState
		before, after string // display names
	}{
		"--type":      {true, queued, "a.md", "b.md"},
		"chosen name": {true, queued, "Pay.md", "Pay.md"},
		"failed":      {false, granaryv1.DocumentState_DOCUMENT_STATE_FAILED, "a.md", "b.md"},
	} {
		d := &granaryv1.Document{Origin: "file:///a.md", DisplayName: c.before, Sha256: "sum", State: c.state}
		p := planner{forceUpload: c.forceUpload, orphaned: map[string][]*granaryv1.Document{"sum": {d}}}
		s := p.step(source{name: "b.md", from: "file:///b.md", hash: "sum"})
		if s.doc != d || s.oldOrigin != d.GetOrigin() || !s.send || s.name != c.after {
			t.Errorf("%s: %+v", name, s)
		}
	}
}
