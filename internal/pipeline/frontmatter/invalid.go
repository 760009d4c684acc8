package frontmatter

import (
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/draftmark"
)

// keyLine matches the beginning of a top-level entry in either language.
var keyLine = regexp.MustCompile(`^([\pL_][\pL\pN_. -]{0,63}?) *(?::(?:\s|$)|=)`)

// salvage reads each entry of an invalid block by itself, so that one mistake affects one field. It returns nothing if
// the block does not begin with a key.
func salvage(body string) (entries []entry) {
	var sections [][]string
	for line := range strings.Lines(body) {
		switch text := strings.TrimSpace(line); {
		case text == "" || text[0] == '#' || line[0] == '[':
		case keyLine.MatchString(line):
			sections = append(sections, []string{line})
		case len(sections) == 0:
			return nil
		default:
			sections[len(sections)-1] = append(sections[len(sections)-1], line)
		}
	}

	for _, lines := range sections {
		key, text := keyLine.FindStringSubmatch(lines[0]), strings.Join(lines, "")
		parse := parseYAML
		if strings.HasSuffix(key[0], "=") {
			parse = parseTOML
		}

		// Each entry would otherwise have the whole allowance for aliases.
		hasAliases := strings.Contains(text, "&") && strings.Contains(text, "*")
		var parsed []entry
		if !hasAliases {
			if found, err := parse(text); err == nil {
				parsed = found
			}
		}
		if len(parsed) == 0 {
			parsed = []entry{{name: key[1], value: asWritten(text[len(key[0]):])}}
		}
		entries = append(entries, parsed...)
	}
	return entries
}

var itemMark = regexp.MustCompile(`(?m)^\s*- `)

// asWritten returns a value that no library reads. A list such as [@ann, @bob] stays one, so that filters find its
// items.
func asWritten(text string) value {
	text = strings.TrimSpace(text)

	var items []string
	switch {
	case strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]"):
		items = strings.Split(strings.Trim(text, "[]"), ",")
	case strings.HasPrefix(text, "- "):
		items = itemMark.Split(text, -1)[1:]
	default:
		return scalarAsWritten(text)
	}

	list := value{kind: kindList}
	for _, item := range items {
		list.items = append(list.items, entry{value: scalarAsWritten(strings.TrimSpace(item))})
	}
	return list
}

func scalarAsWritten(text string) value {
	if last := len(text) - 1; last > 0 && (text[0] == '"' || text[0] == '\'') && text[last] == text[0] {
		return value{text: text[1:last]}
	}
	return value{kind: kindPlain, text: text}
}

// looseEntry matches a key and a word in YAML, TOML or JSON, however they are indented or quoted.
var looseEntry = regexp.MustCompile(`^\s*["']?(\w+)["']?\s*[:=]\s*["']?(\w+)["']?\s*(?:[#;]|//|$)`)

// withDraftMarks sets the fields by which an unreadable block may mark a draft.
func withDraftMarks(fields []Field, body string) []Field {
	for part := range strings.FieldsFuncSeq(body, func(r rune) bool { return strings.ContainsRune("\n,{}", r) }) {
		match := looseEntry.FindStringSubmatch(strings.Join(strings.Fields(part), " ")) // also no-break spaces
		if match == nil {
			continue
		}
		mark, isMark := draftmark.Named(match[1])
		if !isMark || !mark.Matches(match[2]) {
			continue
		}

		marked := Field{Name: mark.Name, Text: match[2], Literal: numberOrBoolean(match[2])}
		if at := slices.IndexFunc(fields, func(f Field) bool { return f.Name == mark.Name }); at >= 0 {
			fields[at] = marked
		} else {
			fields = append(fields, marked)
		}
	}
	return fields
}

// marksOnly returns the block for a text that stays part of the document, but may be meant as front matter.
func marksOnly(marks []Field) Block {
	block := Block{Fields: marks}
	if len(block.Fields) > 0 {
		block.Warning = "the top of the file is not valid YAML or TOML front matter; only its mark as a draft was read"
	}
	return block
}

// blockEnd matches a closing line, or the code that an unclosed block must not reach into.
var blockEnd = regexp.MustCompile("(?m)^(?:--|\\+\\+|\\}|```|~~~)|\\}\\s*\n\\s*\n")

// misplacedBlock returns what looks like front matter that is not closed, or is JSON.
func misplacedBlock(top string) string {
	isJSON := strings.HasPrefix(top, "{") && strings.HasPrefix(strings.TrimSpace(top[1:]), `"`)
	if !isJSON && !strings.HasPrefix(top, "---") && !strings.HasPrefix(top, "+++") {
		return ""
	}

	top = strings.TrimLeft(top, "-+")
	if end := blockEnd.FindStringIndex(top); end != nil {
		return top[:end[0]]
	}
	return top
}
