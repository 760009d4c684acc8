package htmldoc

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// TypeEvernote is the media type of an Evernote export.
const TypeEvernote = "application/enex+xml"

// evernoteNote is a note of an export. Its content is XHTML with a few elements of Evernote's own.
type evernoteNote struct {
	Title     string   `xml:"title"`
	Content   string   `xml:"content"`
	Created   string   `xml:"created"`
	Tags      []string `xml:"tag"`
	Author    string   `xml:"note-attributes>author"`
	Source    string   `xml:"note-attributes>source-url"`
	Tasks     []string `xml:"task>title"`
	Resources []struct {
		Name string `xml:"resource-attributes>file-name"`
	} `xml:"resource"`
}

var evernoteElement = lazyregexp.New(`<en-todo\b[^<>]*>|<en-crypt\b[^<>]*>[^<]*`)

// ParseEvernote reads an Evernote export. Each note is a section under its title.
func ParseEvernote(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	b, dec := j.NewBuilder(), xml.NewDecoder(strings.NewReader(t.Text))
	dec.Entity = xml.HTMLEntity
	var note evernoteNote
	notes, skipped := 0, 0
	for {
		tok, err := dec.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		start, _ := tok.(xml.StartElement)
		if err == nil && start.Name.Local != "note" {
			continue
		}
		if note = (evernoteNote{}); err == nil {
			err = dec.DecodeElement(&note, &start)
		}
		if err != nil {
			return nil, core.Fail(
				core.ReasonMalformed,
				fmt.Sprintf("the Evernote export is damaged after %d notes; export it again", notes),
				err,
			)
		}
		if err := note.addTo(b); err != nil {
			return nil, err
		}
		notes, skipped = notes+1, skipped+len(note.Resources)+strings.Count(note.Content, "<en-crypt")
	}
	out := b.DoneText(TypeEvernote, t, "")
	if notes == 1 {
		note.describe(out)
	}
	if skipped > 0 {
		out.Warnings = append(
			out.Warnings,
			fmt.Sprintf(
				"%d attachments or encrypted passages were skipped; export the notes as HTML to add attachments",
				skipped,
			),
		)
	}
	return out, nil
}

func (n evernoteNote) day() string {
	created, err := time.Parse("20060102T150405Z", strings.TrimSpace(n.Created))
	if err != nil {
		return ""
	}
	return created.Format(time.DateOnly)
}

func (n evernoteNote) describe(out *pipeline.Parsed) {
	for key, value := range map[string]string{"title": n.Title, "created": n.day(), "author": n.Author, "tags": strings.Join(n.Tags, ", ")} {
		core.SetMeta(out.Metadata, key, value)
	}
	out.Title = out.Metadata["title"]
}

func (n evernoteNote) addTo(b *core.Builder) error {
	var files, facts []string
	for _, r := range n.Resources {
		if r.Name != "" {
			files = append(files, r.Name)
		}
	}
	for _, fact := range [][2]string{{"Created", n.day()}, {"Author", n.Author}, {"Tags", strings.Join(n.Tags,
		", ")}, {"Source", n.Source},
		{"Tasks", strings.Join(n.Tasks, "; ")}, {"Attachments", strings.Join(files, ", ")}} {
		if core.HasText(fact[1]) {
			facts = append(facts, fact[0]+": "+core.Collapse(fact[1]))
		}
	}
	content := evernoteElement.ReplaceAllStringFunc(n.Content, func(element string) string {
		switch {
		case strings.HasPrefix(element, "<en-crypt"):
			return ""
		case strings.Contains(element, `checked="true"`):
			return "[x] "
		}
		return "[ ] "
	})
	body := b.Job.NewBuilder()
	if _, err := Page(body, content, false); err != nil {
		return err
	}
	return errors.Join(b.Heading(1, n.Title), b.Paragraph(strings.Join(facts, "\n")),
		b.Include(&pipeline.Parsed{Text: body.Text.String(), Blocks: body.Blocks}, 1))
}
