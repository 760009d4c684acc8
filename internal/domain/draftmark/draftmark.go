// Package draftmark recognizes the fields with which site generators and shops mark a page as unpublished. The reader
// of front matter, filters and public keys all use it, so that they agree on what a draft is.
package draftmark

import (
	"slices"
	"strings"
)

// Mark is a field with the values that mean "not published".
type Mark struct {
	Name     string
	Value    string   // the usual spelling
	synonyms []string // Hugo and Jekyll also read the booleans of YAML 1.1
}

var marks = []Mark{
	{"draft", "true", []string{"yes", "y", "on", "1"}},
	{"published", "false", []string{"no", "n", "off", "0"}},
	{"status", "draft", nil},
}

// All returns the marks.
func All() []Mark { return slices.Clone(marks) }

// Named returns the mark that a field can hold. It ignores case.
func Named(name string) (Mark, bool) {
	for _, m := range marks {
		if strings.EqualFold(m.Name, name) {
			return m, true
		}
	}
	return Mark{}, false
}

// Matches reports whether a value of the mark's field means "not published".
func (m Mark) Matches(value string) bool {
	value = strings.ToLower(strings.TrimSpace(value))
	return value == m.Value || slices.Contains(m.synonyms, value)
}
