package kb

// PendingStage is the work that a pending version still requires to be fully searchable. A lower value
// means that less of it is searchable, and gives it a higher priority.
type PendingStage uint8

// The stages, highest priority first.
const (
	PendingNone         PendingStage = iota // not pending
	PendingKeywordIndex                     // not yet in the keyword index
	PendingReplacement                      // chunked, but the previous version serves until the vectors exist
	PendingVectors                          // available to keyword search only
	PendingReindex                          // complete, but missing from the generation being built; see [Generations.Building]
)

// PendingStage returns the pending stage of the newest version. It accepts a nil document.
func (d *Document) PendingStage() PendingStage {
	switch {
	case d == nil || !d.State.Pending():
		return PendingNone
	case d.Chunked == 0:
		return PendingKeywordIndex
	}
	return d.StageAfterChunking()
}

// StageAfterChunking returns the pending stage that the newest version has after chunking.
func (d *Document) StageAfterChunking() PendingStage {
	if d.Live != nil && d.Live.Embedded {
		return PendingReplacement
	}
	return PendingVectors
}

// CountInStage counts the documents in a pending stage. The count of non-pending documents is not maintained.
func (ds *Documents) CountInStage(n PendingStage) int { return int(ds.needs[n]) }
