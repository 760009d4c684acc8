package members

import (
	"regexp"
	"strings"
	"unicode"
)

var (
	// quotedName matches the name in `"Lovelace, Ada" <ada@example.com>`, which may contain separators and addresses.
	quotedName = regexp.MustCompile(`(^|[\s,;])"[^"\n]*" *<`)
	bracketed  = regexp.MustCompile(`<([^<>]*@[^<>]*)>`)
	// splitAddress matches "mary ann@example.com". Its first word is likely a part of the address, since names have capitals.
	splitAddress = regexp.MustCompile(`^([a-z0-9._-]+) [^\s<>]+@\S+$`)
)

// addressList is what a pasted text says. It is more lenient than package net/mail, which rejects a whole list for
// one semicolon, unquoted comma or column of names.
type addressList struct {
	addresses []string // not yet validated; each once, in the order of the text
	ignored   []string // entries without an address, which may be mistyped ones

	seen map[string]bool
}

func parseAddressList(text string) addressList {
	list := addressList{seen: make(map[string]bool)}
	text = quotedName.ReplaceAllString(text, "$1<")
	text = strings.ReplaceAll(text, "](", " ") // the two halves of a Markdown link

	for group := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' || r == ';' }) {
		entries := strings.Split(group, ",")
		for i, entry := range entries {
			// Outlook writes "Lovelace, Ada <ada@example.com>" without quotes.
			isSurname := i+1 < len(entries) && bracketed.MatchString(entries[i+1]) && !strings.ContainsAny(entry, "@.")
			if !isSurname {
				list.addEntry(strings.TrimSpace(entry))
			}
		}
	}
	return list
}

// addEntry takes the addresses of a text without commas. Its other words are names.
func (l *addressList) addEntry(entry string) {
	if !strings.Contains(entry, "@") {
		if entry != "" {
			l.ignored = append(l.ignored, entry)
		}
		return
	}

	// Its second half may be another person's address.
	if match := splitAddress.FindStringSubmatch(entry); match != nil && match[1] != "and" {
		l.ignored = append(l.ignored, entry)
		return
	}

	inBrackets := bracketed.FindAllStringSubmatch(entry, -1)
	for _, match := range inBrackets {
		l.add(trimAddress(match[1]))
	}

	for word := range strings.FieldsSeq(bracketed.ReplaceAllString(entry, " ")) {
		switch address := trimAddress(word); {
		case !strings.Contains(address, "@"):
		case len(inBrackets) == 0:
			l.add(address)
		case !l.seen[lowerASCII(address)]: // a name may be anybody's address, so it must not get a link
			l.ignored = append(l.ignored, address)
		}
	}
}

func (l *addressList) add(address string) {
	// A domain without a dot is valid, but in a list it is what a comma or a space has left of one.
	if _, domain, _ := strings.Cut(address, "@"); !strings.Contains(domain, ".") {
		l.ignored = append(l.ignored, address)
		return
	}

	if key := lowerASCII(address); !l.seen[key] {
		l.seen[key] = true
		l.addresses = append(l.addresses, address)
	}
}

// trimAddress removes what surrounds an address in mail, chat and CSV files, including invisible characters.
func trimAddress(word string) string {
	word = strings.TrimFunc(word, func(r rune) bool {
		return strings.ContainsRune(`"'“”‘’()[]<>.:`, r) || unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)
	})
	return word[strings.LastIndexByte(word, ':')+1:] // after a label such as mailto:, To: or SMTP:
}

// lowerASCII leaves other letters alone, because Unicode's case mapping can turn one address into another.
func lowerASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return r
		}
		return unicode.ToLower(r)
	}, text)
}
