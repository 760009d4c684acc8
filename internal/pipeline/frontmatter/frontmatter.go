// Package frontmatter reads the YAML or TOML block at the top of a Markdown file as flat fields.
//
// The filters of keys and tokens hide documents by these fields. Hence the invariants:
//
//   - A value keeps its spelling, so the libraries' syntax trees are used instead of their decoders.
//   - An invalid block loses no field, and one that may mark a draft does mark it.
//   - Aliases and nesting are bounded.
package frontmatter

import (
	"errors"
	"fmt"
	"strings"
)

const (
	maxBlockBytes = 64 << 10
	// maxParsedBytes is what a library gets to parse, and what aliases may expand to. The last line of a block can
	// exceed maxBlockBytes.
	maxParsedBytes = 4 * maxBlockBytes
	maxDepth       = 32
)

var errTooComplex = errors.New("it is too large or too deeply nested")

// Block is the front matter of a file.
type Block struct {
	// End is the length of the block in bytes. It is 0 if the top of the file stays ordinary text.
	End     int
	Fields  []Field // in the order of the file
	Warning string
}

// Field is a key with its value.
type Field struct {
	Name string // in lower case
	// Text has the items of a list joined with commas, and nested values in one line.
	Text string
	// Literal is the JSON of a list, number or boolean, or a time in RFC 3339. It is empty for text.
	Literal string
	// IsRepetition marks a value that another field has too.
	IsRepetition bool
}

// End returns the end of a leading block between "---" or "+++" lines, or 0 if there is none.
func End(src string) int {
	first, rest, _ := strings.Cut(src, "\n")
	pos := len(first) + 1
	if first = strings.TrimRight(first, " \t\r"); first != "---" && first != "+++" {
		return 0
	}

	for line := range strings.Lines(rest) {
		if text := strings.TrimRight(line, " \t\r\n"); text == first || first == "---" && text == "..." {
			return pos + len(text)
		}
		if pos > maxBlockBytes {
			break
		}
		pos += len(line)
	}
	return 0
}

// Read returns the front matter of a Markdown text.
func Read(src string) Block {
	end := End(src)
	if end == 0 {
		return marksOnly(misplacedMarks(src))
	}

	body := strings.ReplaceAll(src[strings.Index(src, "\n")+1:end-len("---")], "\r\n", "\n")
	language, parse := "YAML", parseYAML
	if src[0] == '+' {
		language, parse = "TOML", parseTOML
	}

	entries, err := parse(body)
	if err != nil {
		entries = salvage(body)
	}
	if len(entries) == 0 { // text between two rules
		return marksOnly(withDraftMarks(nil, body))
	}

	block := Block{End: end, Fields: fieldsOf(entries)}
	if err != nil {
		block.Fields = withDraftMarks(block.Fields, body)
		block.Warning = fmt.Sprintf("the front matter is not valid %s, so its fields were read one by one: %.200v",
			language, err)
	}
	return block
}

// fieldsOf flattens entries. The values of a repeated key are joined into one text.
func fieldsOf(entries []entry) (fields []Field) {
	texts := make(map[string][]string)
	for _, e := range entries {
		name := strings.ToLower(oneLine(e.name))
		if texts[name] == nil {
			fields = append(fields, Field{Name: name, Literal: e.literal(), IsRepetition: e.isRepetition})
		}
		texts[name] = append(texts[name], e.flat())
	}

	for i := range fields {
		all := texts[fields[i].Name]
		fields[i].Text = strings.Trim(oneLine(strings.Join(all, ", ")), ", ")
		if len(all) > 1 {
			fields[i].Literal = ""
		}
	}
	return fields
}
