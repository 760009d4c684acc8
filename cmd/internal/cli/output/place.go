package output

import (
	"granary.dev/granary/internal/citemarks"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// TimeRange formats a part of a recording, such as "12:05–12:40".
func TimeRange(t *granaryv1.TimeRange) string {
	return citemarks.Clock(t.GetStartSeconds()) + "–" + citemarks.Clock(t.GetEndSeconds())
}

// PageOrTime returns the cell of a table's column PAGE, which has the time of a chunk of a recording.
func PageOrTime(page int32, t *granaryv1.TimeRange) string {
	if t != nil {
		return TimeRange(t)
	}
	return DashZero(page)
}
