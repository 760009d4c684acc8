package english

import (
	"encoding/json"
	"hash/maphash"
	"slices"
	"strings"
	"sync"

	"github.com/ccojocar/zxcvbn-go/data"
)

// zxcvbn lists each word only once, so everyday nouns are also among its passwords and names: spring, ball, sun.
// Names come from many languages, so they count only as the pieces of a word.
var (
	words = sync.OnceValue(func() wordSet { return loadWords("English", "Passwords") })
	names = sync.OnceValue(func() wordSet { return loadWords("Surnames", "FemaleNames", "MaleNames") })
)

// wordSet has the sorted hashes of words, which take less memory than the words, and need no garbage collection.
type wordSet struct {
	seed   maphash.Seed
	hashes []uint64
}

func loadWords(lists ...string) wordSet {
	set := wordSet{seed: maphash.MakeSeed()}
	for _, name := range lists {
		// The lists are compiled in, and the tests of compounds need their content.
		var file struct{ List []string }
		text, _ := data.Asset("data/" + name + ".json")
		_ = json.Unmarshal(text, &file)

		for _, word := range file.List {
			set.hashes = append(set.hashes, maphash.String(set.seed, word))
		}
	}

	slices.Sort(set.hashes)
	return set
}

func (s wordSet) has(word string) bool {
	_, ok := slices.BinarySearch(s.hashes, maphash.String(s.seed, word))
	return ok
}

// suffixes derive the words that the lists lack, such as "mountable".
var suffixes = []string{"able", "ables", "ing", "ings", "ed", "less", "ness", "ment", "ments", "ation", "ly"}

// IsWord reports whether a lower-case word is a frequent English one, or is derived with an English suffix.
func IsWord(word string) bool {
	return words().has(word) || words().has(strings.TrimSuffix(word, "s")) || baseLength(word) > 0
}

// AreHalves reports whether a word that is cut in two is a compound of its pieces, like "rain" and "coat".
func AreHalves(first, last string) bool {
	// The cut must leave a word before any suffix: "bearing" is bear-ing, although Bea is a name.
	const minLast = 3
	if n := baseLength(first + last); n > 0 && n-len(first) < minLast {
		return false
	}
	return isPiece(first) && (isPiece(last) || isPiece(strings.TrimSuffix(last, "s")) || baseLength(last) > 0)
}

// baseLength returns the length of a word without its suffix, or 0 if it is not derived.
func baseLength(word string) int {
	const minBase = 4

	for _, suffix := range suffixes {
		base, ok := strings.CutSuffix(word, suffix)
		if ok && len(base) >= minBase && (isPiece(base) || isPiece(base+"e")) {
			return len(base)
		}
	}
	return 0
}

func isPiece(text string) bool { return words().has(text) || names().has(text) }
