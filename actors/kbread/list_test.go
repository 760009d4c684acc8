package kbread

import "testing"

func TestNameContainsIgnoresTheCaseOfAFinalSigma_L5(t *testing.T) {
	for part, name := range map[string]string{"ΟΔΟΣ": "οδος.md", "οδος": "ΟΔΟΣ.md"} {
		if !substringMatcher(part)(name) {
			t.Errorf("%s is not found in %s", part, name)
		}
	}
}
