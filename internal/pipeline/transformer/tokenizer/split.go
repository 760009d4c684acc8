package tokenizer

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// splitter is a pre-tokenizer. It yields the words of a text until yield returns false, and
// reports whether it reached the end. first says that nothing precedes the text.
type splitter func(text string, first bool, yield func(word string) bool) bool

// gpt2Pattern is the pattern of the ByteLevel pre-tokenizer.
const gpt2Pattern = `'s|'t|'re|'ve|'m|'ll|'d| ?\p{L}+| ?\p{N}+| ?[^\s\p{L}\p{N}]+|\s+(?!\S)|\s+`

func newSplitter(c *component) (splitter, error) {
	if c == nil {
		return nest(), nil
	}
	switch c.Type {
	case "Sequence":
		steps, err := buildAll(c.PreTokenizers, newSplitter)
		return nest(steps...), err
	case "BertPreTokenizer":
		return splitBert, nil
	case "WhitespaceSplit":
		return splitSpaces, nil
	case "Metaspace":
		return newMetaspace(c)
	case "ByteLevel":
		return newByteLevel(c)
	case "Split":
		if c.Behavior != "Isolated" || c.Invert {
			return nil, fmt.Errorf("%w Split behavior %q", ErrUnsupported, c.Behavior)
		}
		return newPatternSplitter(c.Pattern.source())
	}
	return nil, fmt.Errorf("%w pre-tokenizer %q", ErrUnsupported, c.Type)
}

// nest applies each step to the words of the step before.
func nest(steps ...splitter) splitter {
	if len(steps) == 0 {
		return func(text string, _ bool, yield func(string) bool) bool { return yield(text) }
	}
	rest := nest(steps[1:]...)
	return func(text string, first bool, yield func(string) bool) bool {
		return steps[0](text, first, func(word string) bool {
			more := rest(word, first, yield)
			first = false
			return more
		})
	}
}

func splitSpaces(text string, _ bool, yield func(string) bool) bool {
	for word := range strings.FieldsSeq(text) {
		if !yield(word) {
			return false
		}
	}
	return true
}

// splitBert splits at white space, and makes each punctuation mark and ASCII symbol a word.
func splitBert(text string, _ bool, yield func(string) bool) bool {
	isMark := func(r rune) bool { return unicode.IsPunct(r) || r < utf8.RuneSelf && unicode.IsSymbol(r) }
	for field := range strings.FieldsSeq(text) {
		for field != "" {
			end := strings.IndexFunc(field, isMark)
			if end < 0 {
				end = len(field)
			} else if end == 0 {
				_, end = utf8.DecodeRuneInString(field)
			}
			if !yield(field[:end]) {
				return false
			}
			field = field[end:]
		}
	}
	return true
}

// newMetaspace replaces spaces with a marker, at which each word then starts.
func newMetaspace(c *component) (splitter, error) {
	marker, scheme := c.Replacement, valueOr(c.PrependScheme, "always")
	if utf8.RuneCountInString(marker) != 1 {
		return nil, fmt.Errorf("%w Metaspace replacement %q", ErrUnsupported, marker)
	}
	if !valueOr(c.AddPrefixSpace, true) {
		scheme = "never"
	}
	return func(text string, first bool, yield func(string) bool) bool {
		text = strings.ReplaceAll(text, " ", marker)
		if (scheme == "always" || scheme == "first" && first) && !strings.HasPrefix(text, marker) {
			text = marker + text
		}
		for valueOr(c.Split, true) && text != "" {
			end := strings.Index(text[1:], marker) + 1
			if end == 0 {
				break
			}
			if !yield(text[:end]) {
				return false
			}
			text = text[end:]
		}
		return yield(text)
	}, nil
}

// newByteLevel spells each byte of a word as one printable character.
func newByteLevel(c *component) (splitter, error) {
	var alphabet [256]rune
	for b, next := rune(0), rune(256); b < 256; b++ {
		if alphabet[b] = b; b <= ' ' || b >= 0x7F && b <= 0xA0 || b == 0xAD {
			alphabet[b] = next
			next++
		}
	}
	split, err := nest(), error(nil)
	if valueOr(c.UseRegex, true) {
		split, err = newPatternSplitter(gpt2Pattern)
	}
	return func(text string, first bool, yield func(string) bool) bool {
		if valueOr(c.AddPrefixSpace, true) && !strings.HasPrefix(text, " ") {
			text = " " + text
		}
		return split(text, first, func(word string) bool {
			spelled := make([]byte, 0, 2*len(word))
			for i := range len(word) {
				spelled = utf8.AppendRune(spelled, alphabet[word[i]])
			}
			return yield(string(spelled))
		})
	}, err
}

// newPatternSplitter makes a word of each match, and of the text between matches.
//
// Go's regexp has no lookahead. The patterns in use have just one, in their last alternatives: a
// run of white space leaves its last character to the word that follows. That rule is applied here.
func newPatternSplitter(source string) (splitter, error) {
	rest, lookahead := strings.CutSuffix(source, `|\s+(?!\S)|\s+`)
	if lookahead {
		rest += `|(\s+)`
	}
	pattern, err := regexp.Compile(translate(rest))
	if err != nil || pattern.MatchString("") {
		return nil, fmt.Errorf("%w pattern %q", ErrUnsupported, source)
	}
	return func(text string, _ bool, yield func(string) bool) bool {
		for text != "" {
			match := pattern.FindStringSubmatchIndex(text)
			if match == nil || match[1] == 0 {
				return yield(text)
			}
			start, end := match[0], match[1]
			if lookahead && match[len(match)-1] >= 0 && end < len(text) {
				if _, size := utf8.DecodeLastRuneInString(text[:end]); end-size > start {
					end -= size
				}
			}
			if start > 0 && !yield(text[:start]) || !yield(text[start:end]) {
				return false
			}
			text = text[end:]
		}
		return true
	}, nil
}

// translate makes the classes \s and \d cover Unicode, as they do in the reference. Other classes
// that Go limits to ASCII become invalid, so that such a pattern is rejected.
func translate(source string) string {
	classes := map[byte]string{'s': `\t-\r\x{85}\p{Z}`, 'd': `\p{Nd}`}
	var out strings.Builder
	inClass := false
	for i := 0; i < len(source); i++ {
		if source[i] != '\\' || i+1 == len(source) {
			inClass = source[i] == '[' || inClass && source[i] != ']'
			out.WriteByte(source[i])
			continue
		}
		i++
		switch class, ok := classes[source[i]]; {
		case ok && inClass:
			out.WriteString(class)
		case ok:
			out.WriteString("[" + class + "]")
		case strings.IndexByte("SDwWbB", source[i]) >= 0:
			return "("
		default:
			out.WriteString(source[i-1 : i+1])
		}
	}
	return out.String()
}
