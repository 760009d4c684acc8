package principal

import (
	"strings"
	"time"
)

// An address can pass from one person to another. Each such handover ends a period, and a qualified principal names the
// address in one period, by its start or its end:
//
//	user:kim@example.com#since-20270102-113446.120
//	user:kim@example.com#until-20270102-113446.120
//
// Times, unlike counters, keep their meaning after a restore and in another tenant.
const (
	sinceMark    = "#since-"
	untilMark    = "#until-"
	periodLayout = "20060102-150405.000"
)

// Since qualifies the principal of an address with the start of a period. The first period has no start, and keeps the
// plain principal, which is what rules had before anybody knew of a handover.
func Since(p string, start time.Time) string {
	if start.IsZero() {
		return p
	}
	return p + sinceMark + start.UTC().Format(periodLayout)
}

// Until qualifies the principal of an address with the end of a period.
func Until(p string, end time.Time) string { return p + untilMark + end.UTC().Format(periodLayout) }

// Unqualified returns a principal without its period.
func Unqualified(p string) string {
	at := len(p) - len(periodLayout) - len(sinceMark)
	if at < 0 || !strings.HasPrefix(p, UserPrefix) {
		return p
	}
	if strings.HasPrefix(p[at:], sinceMark) || strings.HasPrefix(p[at:], untilMark) {
		return p[:at]
	}
	return p
}

// IsQualified reports whether a principal names a period.
func IsQualified(p string) bool { return len(Unqualified(p)) < len(p) }
