package textdoc

import (
	"bytes"
	"cmp"
	"io"
	"mime/quotedprintable"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// iCalendar (RFC 5545) and vCard (RFC 6350) share one syntax: components of "NAME;PARAM=x:value" lines.

// property is one content line.
type property struct {
	name   string            // upper case, without its group
	params map[string]string // by upper-case name; repeated ones are joined by commas
	value  string            // with backslash escapes
}

// component holds the properties between BEGIN and END, without nested components.
type component struct {
	kind       string
	properties []property
}

func (c *component) get(name string) property {
	for _, p := range c.properties {
		if p.name == name {
			return p
		}
	}
	return property{}
}

// foldedLine matches a line break that only continues a line.
var foldedLine = lazyregexp.New(`(\r*\n|\r)[ \t]`)

// ParseCards reads calendars and contacts: a heading and a paragraph for each event, task or person.
func ParseCards(j *core.Job) (*pipeline.Parsed, error) {
	raw, err := j.ReadAll()
	if err != nil {
		return nil, err
	}
	unfolded := raw
	if core.WideCharset(raw) == "" { // lines may be folded in the middle of a character
		unfolded = foldedLine.ReplaceAll(raw, nil)
	}
	charset := j.DeclaredCharset(core.KindText, raw)
	t := core.DecodeText(unfolded, charset)
	if !LooksLikeCards(core.FoldHead([]byte(t.Text[:min(len(t.Text), 1024)]))) { // .vcf is also a format for genomes
		if t = core.DecodeText(raw, charset); len(t.Text) > j.Limits.TextBytes {
			return nil, core.TextTooLarge(j.Limits)
		}
		return ParsePlain(j, t)
	}
	w := &cardWriter{b: j.NewBuilder(), mediaType: core.TypeVCard}
	complete, err := eachComponent(j, foldedLine.ReplaceAllString(t.Text, ""), w.write)
	if err != nil {
		return nil, err
	}
	if !complete {
		t.Warnings = append(t.Warnings, "the file ends inside of an entry, and may be truncated")
	}
	if w.entries != 1 {
		w.title = ""
	}
	return w.b.DoneText(w.mediaType, t, cmp.Or(w.calendarName, w.title)), nil
}

// LooksLikeCards reports whether the result of [core.FoldHead] begins a calendar or a contact.
func LooksLikeCards(head string) bool {
	return strings.HasPrefix(head, "begin:vcalendar") || strings.HasPrefix(head, "begin:vcard")
}

// eachComponent visits each component at its end, together with the outermost one. It reports whether all were
// terminated.
func eachComponent(j *core.Job, text string, visit func(c, outermost *component) error) (complete bool, err error) {
	const maxProperties = 10_000 // of one component; they take more memory than their text
	var open []*component
	closeLast := func() error {
		last, first := open[len(open)-1], open[0]
		open = open[:len(open)-1]
		return visit(last, first)
	}
	for text != "" && err == nil {
		var p property
		switch p, text = nextProperty(text); {
		case p.name == "BEGIN" && len(open) >= j.Limits.Depth:
			err = core.TooDeep(j.Limits)
		case p.name == "BEGIN":
			open, err = append(open, &component{kind: strings.ToUpper(p.value)}), j.CheckContext()
		case len(open) == 0 || p.value == "":
		case p.name == "END":
			err = closeLast()
		case len(open[len(open)-1].properties) == maxProperties:
			err = core.Failf(core.ReasonTooLarge, "an entry has more than %d properties", maxProperties)
		default:
			open[len(open)-1].properties = append(open[len(open)-1].properties, p)
		}
	}
	for complete = len(open) == 0; len(open) > 0 && err == nil; {
		err = closeLast()
	}
	return complete, err
}

// nextProperty reads the first content line of text. A line without a colon has no name.
func nextProperty(text string) (p property, rest string) {
	line, rest, _ := strings.Cut(text, "\n")
	head, value, found := cutUnquoted(line, ':')
	if !found {
		return p, rest
	}
	name, params, _ := strings.Cut(head, ";")
	p = property{
		name:  strings.ToUpper(strings.TrimSpace(name[strings.LastIndexByte(name, '.')+1:])),
		value: strings.TrimSpace(value),
	}
	for n := 0; params != "" && n < 32; n++ {
		var param string
		param, params, _ = cutUnquoted(params, ';')
		p.addParam(param)
	}
	if strings.Contains(strings.ToUpper(p.params["ENCODING"]+p.params["TYPE"]), "QUOTED-PRINTABLE") {
		p.value, rest = readQuotedPrintable(p.value, rest, p.params["CHARSET"])
	}
	return p, rest
}

func (p *property) addParam(param string) {
	name, value, named := strings.Cut(param, "=")
	if !named { // vCard 2.1
		name, value = "TYPE", param
	}
	if p.params == nil {
		p.params = map[string]string{}
	}
	name = strings.ToUpper(name)
	p.params[name] = strings.TrimPrefix(p.params[name]+","+strings.Trim(value, `"`), ",")
}

// readQuotedPrintable decodes a value of vCard 2.1, which continues on the next line after "=".
func readQuotedPrintable(first, text, charset string) (value, rest string) {
	var encoded bytes.Buffer
	line, more := strings.CutSuffix(first, "=")
	for encoded.WriteString(line); more && text != ""; encoded.WriteString(line) {
		line, text, _ = strings.Cut(text, "\n")
		line, more = strings.CutSuffix(strings.TrimRight(line, "\r"), "=")
	}
	raw, _ := io.ReadAll(quotedprintable.NewReader(&encoded)) // the reader passes malformed escapes through
	return strings.ReplaceAll(core.DecodeText(raw, charset).Text, "\r\n", "\n"), text
}

// cutUnquoted cuts at the first separator outside of double quotes.
func cutUnquoted(s string, separator byte) (before, after string, found bool) {
	quoted := false
	for i := range len(s) {
		if quoted = quoted != (s[i] == '"'); s[i] == separator && !quoted {
			return s[:i], s[i+1:], true
		}
	}
	return s, "", false
}

// fields splits a structured value at its semicolons, and resolves escapes.
func (p property) fields() []string {
	var fields []string
	var field strings.Builder
	for i := 0; i < len(p.value); i++ {
		switch c := p.value[i]; {
		case c == ';':
			fields = append(fields, field.String())
			field.Reset()
		case c == '\\' && i+1 < len(p.value) && strings.IndexByte(`\,;:`, p.value[i+1]) >= 0:
			i++
			field.WriteByte(p.value[i])
		case c == '\\' && i+1 < len(p.value) && p.value[i+1]|0x20 == 'n':
			i++
			field.WriteByte('\n')
		default:
			field.WriteByte(c)
		}
	}
	return append(fields, field.String())
}

func (p property) text() string { return strings.TrimSpace(strings.Join(p.fields(), ";")) }

// cardWriter writes the entries of a file.
type cardWriter struct {
	b                   *core.Builder
	mediaType           string
	calendarName, title string
	entries             int
	zones               zoneCache
}

func (w *cardWriter) write(c, outermost *component) error {
	switch c.kind {
	case "VCALENDAR":
		w.mediaType, w.calendarName = core.TypeCalendar, cmp.Or(c.get("X-WR-CALNAME").text(), c.get("NAME").text())
	case "VEVENT", "VTODO", "VJOURNAL":
		return w.entry(cmp.Or(c.get("SUMMARY").text(),
			"Untitled event"), w.eventLines(c, outermost), c.get("DESCRIPTION").text())
	case "VCARD":
		return w.entry(contactName(c), contactLines(c), c.get("NOTE").text())
	}
	return nil
}

func (w *cardWriter) entry(title string, facts labeledLines, notes string) error {
	w.title, w.entries = title, w.entries+1
	if err := w.b.Heading(2, title); err != nil {
		return err
	}
	if err := w.b.Paragraph(strings.Join(facts, "\n")); err != nil {
		return err
	}
	return w.b.Paragraph(notes)
}

// labeledLines are lines of the form "Label: value".
type labeledLines []string

func (l *labeledLines) add(label, value string) {
	if value = core.Collapse(value); value != "" {
		*l = append(*l, label+": "+value)
	}
}

// joinFilled joins the values that are not blank.
func joinFilled(values []string, separator string) string {
	var filled []string
	for _, v := range values {
		if v = strings.TrimSpace(v); v != "" {
			filled = append(filled, v)
		}
	}
	return strings.Join(filled, separator)
}
