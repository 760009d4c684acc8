package caller

import (
	"testing"
	"time"
)

func TestOnlyAFewKeysContinueAQuery_M5(t *testing.T) {
	for query, want := range map[string]bool{
		"sony headp":            true,
		"sony headphones":       true,
		"so":                    true,
		"sony red head":         true,
		"sony head наушник":     true,
		"sony head":             false,
		"bose head":             false,
		"sony headphones cable": false,
	} {
		if got := continues("sony head", query); got != want {
			t.Errorf("%q continues the query: %v, want %v", query, got, want)
		}
	}
}

func TestKeystrokesAreLimitedInNumberAndTime_M5(t *testing.T) {
	var all typists
	ann, bob, now := typist{user: "ann"}, typist{user: "bob"}, time.Now()

	all.grant(ann, "so", now)
	all.grant(ann, "so", now) // allowances do not add up
	if all.take(bob, now) {
		t.Error("a user took another's keystroke")
	}

	taken := 0
	for all.take(ann, now) {
		taken++
	}
	if taken != keystrokesPerCall {
		t.Errorf("one call paid for %d keystrokes", taken)
	}

	all.grant(ann, "so", now)
	if all.take(ann, now.Add(keystrokesTTL)) {
		t.Error("an allowance did not expire")
	}
}
