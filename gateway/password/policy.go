package password

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/apierror"
)

const (
	minLength = 12 // characters, as in OWASP ASVS 4.0 (2.1.1)
	// minBits is a little less than three everyday words have, and more than a rare word with a year and a symbol.
	minBits = 33
)

// Check rejects a new password that is short or easy to guess. There are no rules about kinds of characters. field names
// the password in the request, and context has the texts that an attacker knows, such as the member's address.
func Check(field, password string, context ...string) error {
	if utf8.RuneCountInString(password) < minLength {
		return weakError(field, fmt.Sprintf("must have at least %d characters", minLength))
	}

	common, err := commonWords()
	if err != nil {
		return fmt.Errorf("password: load the common words: %w", err)
	}

	unit := repeatedUnit(strings.ToLower(password))
	e := estimator{common: common, known: knownWords(context)}
	if common.hasDecorated(unit) || e.bits(unit) < minBits {
		return weakError(field, "is too easy to guess. Try several unrelated words")
	}
	return nil
}

func weakError(field, problem string) error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPasswordWeak, "The password %s.", problem).
		WithField(field, problem)
}

// repeatedUnit returns the shortest text whose repetition gives s.
func repeatedUnit(s string) string {
	if s == "" {
		return s
	}
	return s[:strings.Index((s + s)[1:], s)+1]
}
