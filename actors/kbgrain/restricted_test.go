package kbgrain

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

func TestSearchesGetTheCommittedPolicy_M1(t *testing.T) {
	var h policyHistory
	first, second, third := kb.Policy{Revision: 3}, kb.Policy{Revision: 5}, kb.Policy{Revision: 8}
	h.track(first, second, 4)
	h.track(second, second, 4)
	h.track(second, third, 4)
	for _, c := range []struct{ committed, want int64 }{{4, 3}, {5, 5}, {7, 5}, {8, 8}} {
		if got := h.committed(third, c.committed).Revision; got != c.want {
			t.Errorf("at revision %d: policy %d, want %d", c.committed, got, c.want)
		}
	}
}
