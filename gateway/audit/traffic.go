package audit

import "time"

// A high rate is above a thousand records a second.
const (
	highRateRecords = 32
	highRateWindow  = 32 * time.Millisecond
)

// traffic detects a record rate at which a writer should yield to batch more records, since a sync costs as much CPU
// time as a small call. When the CPUs run long tasks such as embedding, yielding is slow, so the rate drops and
// yielding stops.
type traffic struct {
	since   time.Time
	records int // since then
	was     bool
}

func (t *traffic) count(records int, now time.Time) {
	t.records += records
	if late := now.Sub(t.since) > highRateWindow; late || t.records >= highRateRecords {
		*t = traffic{since: now, was: !late}
	}
}

func (t *traffic) isHighRate() bool { return t.was }
