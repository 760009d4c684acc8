package audit

import "time"

// Traffic is brisk when so many records came within so long: a thousand a second.
const (
	briskRecords = 32
	briskTime    = 32 * time.Millisecond
)

// traffic tells whether records come so quickly that a writer should let other calls go first:
// a sync costs as much processor time as a small call does. Where processors are taken for long,
// as by embedding, letting others go first takes long, traffic is not brisk any more, and it ends.
type traffic struct {
	since   time.Time
	records int // since then
	was     bool
}

func (t *traffic) count(records int, now time.Time) {
	t.records += records
	if late := now.Sub(t.since) > briskTime; late || t.records >= briskRecords {
		*t = traffic{since: now, was: !late}
	}
}

func (t *traffic) brisk() bool { return t.was }
