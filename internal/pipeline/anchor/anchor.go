// Package anchor recognizes the definitions of reference pages by their anchors.
//
// The generators of API references name an anchor after the function, class or option that it leads to. The anchor
// of an ordinary heading is a slug or a serial number instead.
package anchor

import (
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Definition is the name that a section defines.
type Definition struct {
	Name      string // such as join
	Qualified string // the name with its module or class, such as os.path.join; "" if the anchor does not have it
}

// Defines returns what a heading defines, and false for an ordinary heading. The anchor is percent-encoded.
//
//	heading                     anchor              written by
//	os.path.join(path, *paths)  os.path.join        Sphinx
//	PYTHONPATH                  envvar-PYTHONPATH   Sphinx, for options and glossaries
//	add                         add(int,E)          Javadoc
//	add                         add-int-E-          Javadoc 8
func Defines(heading, anchor string) (Definition, bool) {
	anchor, err := url.PathUnescape(anchor)
	if err != nil || heading == "" {
		return Definition{}, false
	}

	path, _, _ := strings.Cut(anchor, "(")
	name := path[strings.LastIndexByte(path, '.')+1:]
	isPath := !strings.ContainsFunc(path, func(r rune) bool { return r != '.' && !isNameRune(r) })
	if isPath && isName(name) && containsName(heading, name) {
		return Definition{Name: name, Qualified: path}, true
	}

	if isName(heading) && strings.HasPrefix(anchor, heading+"-") && strings.HasSuffix(anchor, "-") {
		return Definition{Name: heading, Qualified: heading}, true
	}

	if _, term, _ := strings.Cut(anchor, "-"); term == strings.ReplaceAll(heading, " ", "-") {
		return Definition{Name: heading}, true
	}

	return Definition{}, false
}

func isNameRune(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }

// isName reports whether a text is an identifier.
func isName(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	return text != "" && !unicode.IsDigit(first) &&
		!strings.ContainsFunc(text, func(r rune) bool { return !isNameRune(r) })
}

// containsName reports whether a heading has an identifier as a whole word, in the same case.
func containsName(heading, name string) bool {
	for word := range strings.FieldsFuncSeq(heading, func(r rune) bool { return !isNameRune(r) }) {
		if word == name {
			return true
		}
	}

	return false
}
