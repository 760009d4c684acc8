// Package dotted tells versions from decimal numbers. As a price, 1.10 is 1.1. As a version it comes after 1.9. Imports
// and filters both use the package, so that they agree on what the name of a field says.
package dotted

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	versionName = regexp.MustCompile(
		`(?i)(version|release|revision|firmware|chapter|clause|^section|^ver|^rev)[ _-]?(no|number)?$`,
	)
	amountName = regexp.MustCompile(
		`(?i)price|cost|amount|total|fee|rate|rating|score|weight|conversion|length|width|height|depth`,
	)
	version = regexp.MustCompile(`^v?(\d+(?:\.\d+)+)(?:$|\.x$|-?(?:alpha|beta|rc|dev|pre))`)
)

// NamesAmount reports whether the name of a field says that it has decimal numbers.
func NamesAmount(name string) bool { return amountName.MatchString(name) }

// NamesVersion reports whether the name of a field says that it has versions.
func NamesVersion(name string) bool { return versionName.MatchString(name) && !NamesAmount(name) }

// Version has the digits of each part.
type Version []string

// Parse reads a text such as 1.10 or v2.0.1-rc1, without its suffix. It returns nil for any other.
func Parse(text string) Version {
	match := version.FindStringSubmatch(text)
	if match == nil {
		return nil
	}
	return strings.Split(match[1], ".")
}

// Compare orders versions by their parts. A missing part is 0.
func (v Version) Compare(other Version) int {
	for i := range max(len(v), len(other)) {
		a, b := v.part(i), other.part(i)
		if order := cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b)); order != 0 {
			return order
		}
	}
	return 0
}

func (v Version) part(i int) string {
	if i >= len(v) {
		return ""
	}
	return strings.TrimLeft(v[i], "0")
}
