package kb

import (
	"slices"
	"time"
)

// MaxHistory is the number of recent events whose journal positions a document keeps.
const MaxHistory = 64

// touch notes that an event changed the document.
func (d *Document) touch(seq int64, at time.Time) {
	if seq != d.UpdatedSeq { // an event may change it in two steps
		all := d.History()
		d.Earlier = all[max(0, len(all)+1-MaxHistory):]
	}
	d.Updated, d.UpdatedSeq = at, seq
}

// History returns the revisions of the document's recent events, oldest first and without gaps. Of
// the events before a first-release snapshot, only the last is included.
func (d *Document) History() []int64 {
	return slices.Concat(d.Earlier, []int64{d.UpdatedSeq})
}
