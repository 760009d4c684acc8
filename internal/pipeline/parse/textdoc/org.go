package textdoc

import "strings"

// org reads a line of Org, and any following lines of the same construct.
func (m *markupReader) org(line string) {
	trimmed := strings.TrimSpace(line)
	item, isItem := markupItem(line, "-+*")
	switch {
	case isOrgHeading(line):
		m.flush()
		m.quoted = false
		m.heading(leadingRunLength(line), line[leadingRunLength(line):])
	case strings.HasPrefix(trimmed, "#+"):
		m.flush()
		m.orgKeyword(trimmed[2:])
	case trimmed == "#" || strings.HasPrefix(trimmed, "# "):
		m.comments = true
	case strings.EqualFold(trimmed, ":properties:") || strings.EqualFold(trimmed, ":logbook:") || strings.EqualFold(trimmed, ":end:"):
		m.flush()
	case isOrgExample(line):
		var code strings.Builder
		for _, l := range Lines(line + "\n" + m.while(isOrgExample)) {
			code.WriteString(strings.TrimPrefix(strings.TrimSpace(l)[1:], " ") + "\n")
		}
		m.code(code.String())
	case isOrgRow(line):
		m.orgTable(line + "\n" + m.while(isOrgRow))
	case isItem:
		m.item(item)
	default:
		m.text(line)
	}
}

func isOrgHeading(line string) bool {
	return strings.HasPrefix(line, "*") && strings.HasPrefix(line[leadingRunLength(line):], " ")
}

func isOrgExample(line string) bool { return strings.HasPrefix(strings.TrimSpace(line)+" ", ": ") }
func isOrgRow(line string) bool     { return strings.HasPrefix(strings.TrimSpace(line), "|") }

// orgKeyword reads a line that begins with "#+".
func (m *markupReader) orgKeyword(line string) {
	word, _, _ := strings.Cut(strings.ToLower(line), " ")
	key, value, _ := strings.Cut(line, ":")
	switch word {
	case "begin_src", "begin_example", "begin_export":
		end := "#+end_" + word[len("begin_"):]
		m.code(m.until(func(l string) bool { return strings.EqualFold(strings.TrimSpace(l), end) }))
		return
	case "begin_quote", "end_quote":
		m.quoted = word == "begin_quote"
		return
	}
	switch key = strings.ToLower(key); {
	case key == "language":
		m.property(key, value)
	case key == "title" || key == "author" || key == "date" || key == "description" || key == "keywords" || key == "subtitle":
		m.property(key, value)
		m.text(value)
	case key == "caption":
		m.text(value)
	case strings.HasPrefix(word, "begin_") || strings.HasPrefix(word, "end_") || strings.HasPrefix(key, "attr_"):
	case key != "options" && key != "startup" && key != "results" && key != "tblfm":
		m.text(line)
	}
	m.flush()
}

// orgTable adds a table. A single row above the first horizontal rule is its header.
func (m *markupReader) orgTable(text string) {
	if len(text) > maxMarkupTable {
		m.asWritten(text)
		return
	}
	var rows [][]string
	heads := 0
	for _, line := range Lines(text) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "|-") || strings.Trim(line, "|-+") != "" {
			rows = append(rows, strings.Split(strings.TrimSuffix(line[1:], "|"), "|"))
		} else if heads == 0 && len(rows) == 1 {
			heads = 1
		}
	}
	m.table(rows, heads)
}
