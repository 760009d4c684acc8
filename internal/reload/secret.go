package reload

import (
	"errors"
	"os"
	"strings"
	"unicode"
)

// Secret is a key or a password. Printing it does not show the value. The zero value is empty.
type Secret struct{ current func() string }

// Current returns the value. Call it for each request or connection.
func (s Secret) Current() string {
	if s.current == nil {
		return ""
	}
	return s.current()
}

// Fixed adds a secret that cannot change, such as one from the environment.
func (s *Set) Fixed(value string) Secret { return s.addSecret(func() string { return value }) }

// ReadSecretFile returns a file's text without surrounding white space, or the byte order mark that some editors add.
func ReadSecretFile(name string) (string, error) {
	data, err := os.ReadFile(name)
	return strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff")), err
}

// ReadSecret adds the secret in a file. accept may reject a change. If it is nil, a change must not introduce control
// characters, such as a second line.
func (s *Set) ReadSecret(name string, accept func(previous, next string) error) (Secret, error) {
	var previous string
	read := func() (string, error) {
		next, err := ReadSecretFile(name)

		switch {
		case err != nil || previous == "":
		case next == "": // as it is for a moment while it is rewritten in place
			err = errors.New("the file is empty")
		case accept != nil:
			err = accept(previous, next)
		case strings.ContainsFunc(next, unicode.IsControl) && !strings.ContainsFunc(previous, unicode.IsControl):
			err = errors.New("the file has more than one line, or a control character")
		}
		if err != nil {
			return "", err
		}

		previous = next
		return next, nil
	}

	file, err := Add(s, read, name)
	if err != nil {
		return Secret{}, err
	}
	return s.addSecret(file.Current), nil
}

func (s *Set) addSecret(current func() string) Secret {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.secrets = append(s.secrets, Secret{current})
	return Secret{current}
}
