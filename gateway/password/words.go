package password

import (
	"encoding/json"
	"strings"
	"sync"
	"unicode"

	"github.com/ccojocar/zxcvbn-go/data"
)

// ranks says how common words are, starting at 1. Its keys went through [foldLeet].
type ranks map[string]int

// accountWords are what people choose for an account at work, also in languages that the lists lack.
const accountWords = `administrator administrador administrateur amministratore superuser sysadmin root login guest user
	default temporary passphrase passwd passwort kennwort motdepasse contraseña contrasena wachtwoord senha пароль`

// commonWords loads zxcvbn's lists of passwords, English words and first names on first use. The library's own
// estimator is not used, because it loads all its dictionaries whenever the program starts.
var commonWords = sync.OnceValues(func() (ranks, error) {
	all := ranks{}
	all.add(strings.Fields(accountWords))

	for _, name := range []string{"Passwords", "English", "FemaleNames", "MaleNames"} {
		text, err := data.Asset("data/" + name + ".json")
		if err != nil {
			return nil, err
		}

		var file struct{ List []string }
		if err := json.Unmarshal(text, &file); err != nil {
			return nil, err
		}
		all.add(file.List)
	}
	return all, nil
})

// knownWords returns the product's name and the words of the context.
func knownWords(context []string) ranks {
	text := strings.ToLower("granary " + strings.Join(context, " "))
	known := ranks{}
	known.add(strings.FieldsFunc(text, isNoLetter))
	return known
}

// add adds a list that starts with its most common word.
func (all ranks) add(words []string) {
	for i, word := range words {
		key := foldLeet(word)
		if rank, found := all[key]; len(key) >= minPatternLength && (!found || i+1 < rank) {
			all[key] = i + 1
		}
	}
}

// hasDecorated reports whether a password is one word, with digits and symbols around it or between its letters.
func (all ranks) hasDecorated(password string) bool {
	trimmed := strings.TrimFunc(password, isNoLetter)
	letters := strings.Join(strings.FieldsFunc(password, isNoLetter), "")
	return all[foldLeet(repeatedUnit(trimmed))] > 0 || all[foldLeet(repeatedUnit(letters))] > 0
}

func isNoLetter(r rune) bool { return !unicode.IsLetter(r) }

// The characters of leetspeak, and the letters that they stand for. "l" becomes "i" because "1" can mean either.
const (
	leetCharacters = "4@8(3691!|l05$7+2"
	leetLetters    = "aabceggiiiiossttz"
)

// foldLeet gives a word in lower case and its leet spellings, such as "p@ssw0rd", the same form of the same length.
func foldLeet(word string) string {
	return strings.Map(func(r rune) rune {
		if at := strings.IndexRune(leetCharacters, r); at >= 0 {
			return rune(leetLetters[at])
		}
		return r
	}, word)
}
