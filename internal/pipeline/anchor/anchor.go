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
//	PYTHONPATH                  envvar-PYTHONPATH   Sphinx, for variables and glossaries
//	class dict(**kwarg)         func-dict           Sphinx, for a label
//	-c <command>                cmdoption-c         Sphinx, for an option
//	add                         add(int,E)          Javadoc
//	add                         add-int-E-          Javadoc 8
func Defines(heading, anchor string) (Definition, bool) {
	anchor, err := url.PathUnescape(anchor)
	if err != nil || heading == "" || anchor == "" {
		return Definition{}, false
	}

	// The anchor of an option may be a serial number, because -v and -V would have the same.
	if options := Options(heading); len(options) > 0 {
		return Definition{Name: options[0]}, true
	}

	path, _, _ := strings.Cut(anchor, "(")
	name := path[strings.LastIndexByte(path, '.')+1:]
	if IsPath(path) && isName(name) && containsName(heading, name) {
		return Definition{Name: name, Qualified: path}, true
	}

	// Sphinx drops the underscores that an anchor would begin with.
	signature, _, _ := strings.Cut(strings.TrimPrefix(heading, "class "), "(")
	if strings.HasPrefix(signature, "_") && IsPath(signature) && strings.TrimLeft(signature, "_") == anchor {
		return Definition{Name: signature, Qualified: signature}, true
	}

	if isName(heading) && strings.HasPrefix(anchor, heading+"-") && strings.HasSuffix(anchor, "-") {
		return Definition{Name: heading, Qualified: heading}, true
	}

	_, term, _ := strings.Cut(anchor, "-")
	if term == strings.ReplaceAll(heading, " ", "-") {
		return Definition{Name: heading}, true
	}
	if term == signature && isName(term) {
		return Definition{Name: term, Qualified: term}, true
	}

	return Definition{}, false
}

// Options returns the command-line options of a heading that starts with one, such as "-o FILE, --output=FILE".
func Options(heading string) (options []string) {
	if !strings.HasPrefix(heading, "-") {
		return nil
	}

	isSeparator := func(r rune) bool { return r != '-' && !isNameRune(r) }
	for word := range strings.FieldsFuncSeq(heading, isSeparator) {
		first, _ := utf8.DecodeRuneInString(strings.TrimLeft(word, "-"))
		if word[0] == '-' && unicode.IsLetter(first) {
			options = append(options, word)
		}
	}

	return options
}

// IsPath reports whether a text consists of identifiers and dots, such as Map or os.path.join.
func IsPath(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r != '.' && !isNameRune(r) })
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
