package kb

import (
	"slices"
	"time"
)

// MaxHistory is how many of its last events a document finds in the journal.
const MaxHistory = 64

// touch notes that an event changed the document.
func (d *Document) touch(seq int64, at time.Time) {
	if seq != d.UpdatedSeq { // an event may change it in two steps
		all := d.History()
		d.Earlier = all[max(0, len(all)+1-MaxHistory):]
	}
	d.Updated, d.UpdatedSeq = at, seq
}

// History gives the revisions of the document's last events, the oldest first and without a gap.
// Of those before a snapshot of the first release it has the last one only.
func (d *Document) History() []int64 {
	return slices.Concat(d.Earlier, []int64{d.UpdatedSeq})
}
