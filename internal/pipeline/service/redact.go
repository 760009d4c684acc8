package service

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// keyFragment is the length of a part of a key that is not expected in ordinary words.
const keyFragment = 8

var (
	// word matches what lies between white space, quotes and brackets.
	word = lazyregexp.New("[^\\s\"'`<>(){}\\[\\]]+")
	// disguisedKey matches a key that is masked, such as sk-ab***yz, or encoded, such as in base64.
	disguisedKey = lazyregexp.New(`\*\*\*|[\w-](?:\.\.\.|…)\w|[A-Za-z0-9+=%]{24}`)
)

// redact replaces each word of a service's text that has the key, a part of it, or what may be another form of it.
func (s Secret) redact(text string) string {
	if s == "" {
		return text
	}

	key := string(s)
	size := min(len(key), keyFragment)
	return word.ReplaceAllStringFunc(strings.ReplaceAll(text, key, redacted), func(w string) string {
		hasKey := disguisedKey.MatchString(w)
		for i := 0; !hasKey && i+size <= len(w); i++ {
			hasKey = strings.Contains(key, w[i:i+size])
		}

		if hasKey {
			return redacted
		}
		return w
	})
}

// isIn reports whether an identifier, such as the code of an error, has the key. Short keys are placeholders for
// services that need none, and may be part of any word.
func (s Secret) isIn(identifier string) bool {
	key := string(s)
	for i := 0; i+keyFragment <= len(identifier); i++ {
		if strings.Contains(key, identifier[i:i+keyFragment]) {
			return true
		}
	}
	return identifier == key
}
