package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/cmd/internal/devserver"
)

// set is a public question set.
type set struct {
	name      string
	documents []document
	questions []question
}

type document struct {
	id    string // in the set
	title string // may be empty
	text  string
}

// question has the grades of the documents that answer it, by their ids; the
// higher, the better.
type question struct {
	text   string
	grades map[string]float64
}

// keepHalf keeps every other question: from the first on for "tune", from the second on for "report".
func keepHalf(sets []*set, half string) error {
	first, ok := map[string]int{"tune": 0, "report": 1}[half]
	if half == "" {
		return nil
	} else if !ok {
		return fmt.Errorf("-half must be tune or report, not %q", half)
	}
	for _, s := range sets {
		var kept []question
		for i := first; i < len(s.questions); i += 2 {
			kept = append(kept, s.questions[i])
		}
		s.questions = kept
	}
	return nil
}

// knowledgeBase is the same for each run.
func (s *set) knowledgeBase() string {
	return fmt.Sprintf("set-%x", sha256.Sum256([]byte(s.name)))[:20]
}

// files turns the documents into Markdown files. Their names and ids are their
// places in the set: ids of sets may have characters that ours cannot.
func (s *set) files() []devserver.Document {
	out := make([]devserver.Document, len(s.documents))
	for i, d := range s.documents {
		text := d.markdown()
		id := fmt.Sprint("d", i)
		out[i] = devserver.Document{ID: id, Name: id + ".md", Size: int64(len(text)),
			Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }}
	}
	return out
}

// markdown is the text below its title. Granary takes the text of Markdown as it
// stands, so that nothing needs to be escaped.
func (d document) markdown() string {
	if d.title == "" {
		return d.text
	}
	return "# " + strings.Join(strings.Fields(d.title), " ") + "\n\n" + d.text
}
