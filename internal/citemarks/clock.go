package citemarks

import "fmt"

// Clock formats a time in a recording as players do: "2:05", or "1:02:05" from an hour on.
func Clock(seconds float64) string {
	s := int(seconds)
	if s < 3600 {
		return fmt.Sprintf("%d:%02d", s/60, s%60)
	}
	return fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)
}
