package kb_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/kb"
)

func TestNoReaderGainsAccessUnreported_M7(t *testing.T) {
	names := []string{"user:ann", "user:bob", "group:hr", "group:ops", kb.Everyone}
	list := rapid.SliceOfN(rapid.SampledFrom(names), 0, 3)
	rules := rapid.Custom(func(t *rapid.T) *kb.AccessRule {
		allow, deny := rapid.SliceOfN(list, 1, 2).Draw(t, "allow"), list.Draw(t, "deny")
		rule, err := kb.NewAccessRule("rule", "", allow, deny)
		if err != nil {
			t.Fatal(err)
		}
		return rule
	})

	rapid.Check(t, func(t *rapid.T) {
		before, after := rules.Draw(t, "before"), rules.Draw(t, "after")

		isWider := false
		for set := range 1 << (len(names) - 1) {
			reader := kb.NewReader(slices.DeleteFunc(slices.Clone(names), func(name string) bool {
				return set>>slices.Index(names, name)&1 == 0
			}))
			isWider = isWider || reader.Passes(after) && !reader.Passes(before)
		}

		if gained := (kb.Policy{}).Gained(before, after); isWider != (len(gained) > 0) {
			t.Fatalf("some reader gains access: %v, but the report names %v", isWider, gained)
		}
	})
}
