package termset

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestSetAgreesWithAMap(t *testing.T) {
	random, set, ids := rand.New(rand.NewPCG(1, 1)), New(0), map[string]uint32{}
	pieces := []string{"\x00", "a", "b", "é", "\xff", strings.Repeat("long", 5)}
	for range 20_000 {
		var term []byte
		for range random.IntN(8) {
			term = append(term, pieces[random.IntN(len(pieces))]...)
		}
		_, known := ids[string(term)]
		if !known {
			ids[string(term)] = uint32(len(ids))
		}
		if id, added := set.Add(term); id != ids[string(term)] || added == known {
			t.Fatalf("Add(%q) = %d, %v; want %d, %v", term, id, added, ids[string(term)], !known)
		}
	}
	if !slices.EqualFunc(set.Sorted(), slices.Sorted(maps.Keys(ids)), func(id uint32, want string) bool {
		return string(set.Term(id)) == want
	}) {
		t.Error("the terms are not in byte order")
	}
}
