// Package langid identifies the language of a text by the ranks of its character trigrams.
//
// It gives the results of [whatlanggo.Detect], which looks up every trigram of every language's profile in the text.
// This package inverts the profiles once, and looks up only the text's trigrams.
package langid

import (
	_ "embed" // for the profiles
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"unicode"

	"github.com/abadojack/whatlanggo"
)

// profiles are the most frequent trigrams of each language of a script, in order.
type profiles = map[whatlanggo.Lang][]string

// profilesJSON is a copy of the library's profiles, which it does not export. They are under the LICENSE in this
// directory. After upgrading the library, run tools/langid/profiles.py if the test finds that results differ.
//
//go:embed profiles.json
var profilesJSON []byte

var (
	latinIndex    = sync.OnceValue(func() *index { return newIndex(loadProfiles("latin")) })
	cyrillicIndex = sync.OnceValue(func() *index { return newIndex(loadProfiles("cyrillic")) })
)

func loadProfiles(script string) profiles {
	var scripts map[string]map[string][]string
	_ = json.Unmarshal(profilesJSON, &scripts) // the file is embedded, and the test checks its content

	p := profiles{}
	for code, trigrams := range scripts[script] {
		p[whatlanggo.CodeToLang(code)] = trigrams
	}
	return p
}

// codes has the result of [whatlanggo.Lang.Iso6391], which builds a map of all languages for each call.
var codes = sync.OnceValue(func() map[whatlanggo.Lang]string {
	all := make(map[whatlanggo.Lang]string)
	for language := range whatlanggo.Langs {
		all[language] = language.Iso6391()
	}
	return all
})

// Code returns the ISO 639-1 code of a language, or "" if it has none.
func Code(language whatlanggo.Lang) string { return codes()[language] }

// shortText is the length up to which working buffers stay on the stack.
const shortText = 1024

// Detect returns the most likely language of a text. Scripts that few languages share are left to the library.
func Detect(text string) whatlanggo.Info {
	letters := slices.Grow(make([]rune, 0, shortText), len(text)+1)
	var latin, cyrillic, other int
	for _, r := range text {
		switch {
		case 'a' <= r && r <= 'z':
			latin++
		case r == ' ' || unicode.IsSpace(r) || unicode.IsPunct(r) || unicode.IsDigit(r) || unicode.IsSymbol(r):
			r = ' '
		case unicode.Is(unicode.Latin, r):
			latin++
			r = unicode.ToLower(r)
		case unicode.Is(unicode.Cyrillic, r):
			cyrillic++
			r = unicode.ToLower(r)
		default:
			other++
			r = unicode.ToLower(r)
		}
		letters = append(letters, r)
	}

	buffer := make([]trigram, 0, 2*shortText)
	switch {
	case latin > cyrillic+other:
		return latinIndex().match(rankTrigrams(letters, buffer), unicode.Latin)
	case cyrillic > latin+other:
		return cyrillicIndex().match(rankTrigrams(letters, buffer), unicode.Cyrillic)
	}
	return whatlanggo.Detect(text)
}

// profileLength is the usual number of trigrams in a profile, and the distance of one that a text lacks.
const profileLength = 300

// index has the profiles of one script by trigram.
type index struct {
	languages []whatlanggo.Lang
	baseline  []int // each language's score for a text with none of its trigrams
	postings  map[trigram][]posting
}

// maxLanguages bounds the languages of a script, so that an array of their scores needs no bounds check.
const maxLanguages = 256

type posting struct {
	language uint8
	rank     uint16
}

func newIndex(p profiles) *index {
	x := &index{languages: slices.Sorted(maps.Keys(p)), postings: make(map[trigram][]posting)}
	for i, language := range x.languages {
		x.baseline = append(x.baseline, profileLength*(profileLength-len(p[language])))
		for rank, text := range p[language] {
			if r := []rune(text); len(r) == 3 {
				t := newTrigram(r[0], r[1], r[2])
				x.postings[t] = append(x.postings[t], posting{uint8(i), uint16(rank)})
			}
		}
	}
	return x
}

// match returns the language whose ranks differ least from the text's. The confidence is its lead over the next one,
// relative to the lead that the library requires of a text of this length.
func (x *index) match(ranked []trigram, script *unicode.RangeTable) whatlanggo.Info {
	var all [maxLanguages]int
	scores := all[:copy(all[:], x.baseline)]
	for rank, t := range ranked {
		for _, p := range x.postings[t] {
			distance := rank - int(p.rank)
			all[p.language] += profileLength - max(distance, -distance)
		}
	}
	best := slices.Max(scores)
	at := slices.Index(scores, best)
	info := whatlanggo.Info{Lang: x.languages[at], Script: script}
	switch second := slices.Max(slices.Delete(scores, at, at+1)); {
	case best == 0:
		info.Lang = -1
	case second == 0:
		info.Confidence = min(1, float64(best/500))
	default:
		info.Confidence = min(1, float64(best-second)/float64(second)/(12/float64(len(ranked))+0.05))
	}
	return info
}
