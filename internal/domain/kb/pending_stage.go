package kb

// Need is the work that a pending version still requires to be fully searchable. A lower value
// means that less of it is searchable, and gives it a higher priority.
type Need uint8

// The stages, highest priority first.
const (
	NeedNothing Need = iota // not pending
	NeedWords               // not yet in the keyword index
	NeedWhole               // chunked, but the previous version serves until the vectors exist
	NeedVectors             // available to keyword search only
	NeedOther               // complete, but missing from the generation being built; see [KB.Building]
)

// Need returns the pending stage of the newest version. It accepts a nil document.
func (d *Document) Need() Need {
	switch {
	case d == nil || !d.State.Pending():
		return NeedNothing
	case d.Chunked == 0:
		return NeedWords
	}
	return d.NeedOnceChunked()
}

// NeedOnceChunked returns the pending stage that the newest version has after chunking.
func (d *Document) NeedOnceChunked() Need {
	if d.Live != nil && d.Live.Embedded {
		return NeedWhole
	}
	return NeedVectors
}

// Needing counts the documents in a pending stage. The count of non-pending documents is not maintained.
func (k *KB) Needing(n Need) int { return int(k.needs[n]) }
