package textdoc

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// notebookFile is a Jupyter notebook of format 4, or of 3, whose cells are in worksheets.
type notebookFile struct {
	Cells, Worksheets json.RawMessage
	Metadata          struct {
		Title      any
		Kernelspec struct{ Language any }
		Language   struct{ Name any } `json:"language_info"`
	}
}

type notebookCell struct {
	Type                   string `json:"cell_type"`
	Level                  int
	Source, Input, Outputs json.RawMessage
	Attachments            json.RawMessage
}

type notebookOutput struct {
	Ename, Evalue                     string
	Text, HTML, Latex, PNG, JPEG, SVG json.RawMessage // all but Text: format 3

	Data struct {
		Plain    json.RawMessage `json:"text/plain"`
		Markdown json.RawMessage `json:"text/markdown"`
		HTML     json.RawMessage `json:"text/html"`
		Latex    json.RawMessage `json:"text/latex"`
		JSON     json.RawMessage `json:"application/json"`
		PNG      json.RawMessage `json:"image/png"`
		JPEG     json.RawMessage `json:"image/jpeg"`
		SVG      json.RawMessage `json:"image/svg+xml"`
		PDF      json.RawMessage `json:"application/pdf"`
	}
}

// notebookWriter writes cells and their outputs.
type notebookWriter struct {
	b        *core.Builder
	title    string
	pictures int

	encoded, placeholder *lazyregexp.Regexp
}

// isNotebook detects a Jupyter notebook that is labeled as JSON.
func isNotebook(text string) bool {
	const near = 4096
	ends := text[:min(len(text), near)] + text[max(0, len(text)-near):]
	if !strings.Contains(ends, `"nbformat"`) || !strings.Contains(text, `"cell_type"`) {
		return false
	}
	var file notebookFile
	return json.Unmarshal([]byte(text), &file) == nil && (file.Cells != nil || file.Worksheets != nil)
}

// ParseNotebook reads Markdown cells as Markdown, code, and the outputs that are text.
func ParseNotebook(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	t = strictJSON(t)
	var file notebookFile
	err := json.Unmarshal([]byte(t.Text), &file)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, jsonError(t.Text, syntax.Offset, err)
	}
	if file.Cells == nil && file.Worksheets == nil { // type errors in the metadata are ignored
		t.Warnings = append(t.Warnings, "the notebook has no cells and was read as plain JSON")
		return flattenJSON(j, t)
	}
	w := &notebookWriter{
		b:           j.NewBuilder(),
		encoded:     lazyregexp.New(`;base64,(?:[A-Za-z0-9+/=]{40,}\s*)+[A-Za-z0-9+/=]*`),
		placeholder: lazyregexp.New(`^\[?<(Figure size .*|[\w.]+ (object|at 0x\w+|object at 0x\w+))>\]?$`),
	}
	if err := eachJSON(j, file.Cells, w.cell); err != nil {
		return nil, err
	}
	if err := eachJSON(
		j,
		file.Worksheets,
		func(s struct{ Cells json.RawMessage }) error { return eachJSON(j, s.Cells, w.cell) },
	); err != nil {
		return nil, err
	}
	if w.pictures > 0 {
		t.Warnings = append(t.Warnings, fmt.Sprintf("images and other binary data in the notebook were skipped: %d",
			w.pictures))
	}
	text := func(v any) string { s, _ := v.(string); return s }
	out := w.b.DoneText(core.TypeNotebook, t, cmp.Or(text(file.Metadata.Title), w.title))
	core.SetMeta(
		out.Metadata,
		"programming_language",
		cmp.Or(text(file.Metadata.Language.Name), text(file.Metadata.Kernelspec.Language)),
	)
	return out, nil
}

// text joins a value that is a string or a list of lines.
func (w *notebookWriter) text(values ...json.RawMessage) (string, error) {
	var text strings.Builder
	for _, raw := range values {
		var whole string
		if json.Unmarshal(raw, &whole) == nil {
			text.WriteString(whole)
		} else if err := eachJSON(w.b.Job, raw, func(line string) error { text.WriteString(line); return nil }); err != nil {
			return "", err
		}
	}
	s := text.String()
	if strings.Contains(s, ";base64,") {
		s = w.encoded.ReplaceAllStringFunc(s, func(string) string { w.pictures++; return "" })
	}
	if len(s) > w.b.Job.Limits.TextBytes {
		return "", core.TextTooLarge(w.b.Job.Limits)
	}
	return core.StripControl(core.StripANSI(s)), nil
}

func (w *notebookWriter) cell(c notebookCell) error {
	source, err := w.text(c.Source, c.Input)
	if err != nil {
		return err
	}
	if len(c.Attachments) > len("null") {
		w.pictures++
	}
	switch c.Type {
	case "markdown":
		return w.markdown(source)
	case "heading":
		w.title = cmp.Or(w.title, source)
		return w.b.Heading(c.Level, source)
	case "code":
		if err := w.b.Add(pipeline.BlockCode, 0, source); err != nil {
			return err
		}
		return eachJSON(w.b.Job, c.Outputs, w.output)
	}
	return w.b.Paragraph(source)
}

func (w *notebookWriter) markdown(source string) error {
	m, err := markdownBlocks(w.b.Job, core.FeedLines(source), 0)
	if err != nil {
		return err
	}
	w.title = cmp.Or(w.title, m.title)
	for _, block := range m.blocks {
		text := m.src[block.Start:block.End]
		if block.Kind == pipeline.BlockHeading {
			text = markdownHeadingText(text)
		}
		if err := w.b.Add(block.Kind, block.Level, text); err != nil {
			return err
		}
		if block.Header > 0 {
			last := &w.b.Blocks[len(w.b.Blocks)-1]
			last.Header = min(last.Start+block.Header-block.Start, last.End)
		}
	}
	return nil
}

// markdownHeadingText returns a heading without its "#" markers or underline.
func markdownHeadingText(block string) string {
	if at := strings.LastIndexByte(block, '\n'); at >= 0 {
		return core.Collapse(block[:at])
	}
	text := strings.TrimLeft(block, "#")
	if open := strings.TrimRight(text, "#"); strings.HasSuffix(open, " ") {
		text = open
	}
	return core.Collapse(text)
}

// output adds the most useful representation of a cell's output.
func (w *notebookWriter) output(o notebookOutput) error {
	if o.Ename != "" { // the traceback repeats the code
		return w.b.Add(pipeline.BlockCode, 0, core.StripANSI(o.Ename+": "+o.Evalue))
	}
	d := o.Data
	if len(d.PNG)+len(d.JPEG)+len(d.SVG)+len(d.PDF)+len(o.PNG)+len(o.JPEG)+len(o.SVG) > 0 {
		w.pictures++
	}
	var forms [4]string
	for i, raw := range [][]json.RawMessage{{d.Markdown}, {d.HTML, o.HTML}, {d.Plain, o.Text}, {d.Latex, o.Latex}} {
		var err error
		if forms[i], err = w.text(raw...); err != nil {
			return err
		}
	}
	markdown, page, plain := forms[0], forms[1], forms[2]
	if w.placeholder.MatchString(strings.TrimSpace(plain)) {
		plain = ""
	}
	switch {
	case markdown != "":
		return w.markdown(markdown)
	case page != "" && (plain == "" || strings.Contains(page, "<table")): // the plain form of a table is truncated
		return includeHTML(w.b, page, 2)
	}
	return w.b.Add(pipeline.BlockCode, 0, cmp.Or(terminalOutput(plain), forms[3], string(d.JSON)))
}

// terminalOutput returns output as a terminal would finally show it. Progress bars overwrite their line after a
// carriage return.
func terminalOutput(output string) string {
	var shown strings.Builder
	for _, line := range Lines(output) {
		line = strings.TrimRight(line, "\r")
		shown.WriteString(line[strings.LastIndexByte(line, '\r')+1:])
		shown.WriteByte('\n')
	}
	return strings.TrimRight(shown.String(), "\n")
}
