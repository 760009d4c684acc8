package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// set is a public question set.
type set struct {
	name      string
	documents []document
	questions []question
	lookAlike bool     // the documents are files that resemble each other, and the questions have evidence
	words     []string // correct words, to measure typo tolerance with
}

type document struct {
	id    string // in the set
	title string // may be empty
	text  string
	file  string // path of the content, instead of title and text
}

// question has the grades of the documents that answer it, by their ids; the
// higher, the better.
type question struct {
	text     string
	grades   map[string]float64
	evidence []evidence // in a look-alike set
	group    string     // questions of one group are in the same half; "": none
}

// keepHalf keeps every other question, or group of questions: from the first on for "tune", from the second on for "report".
func keepHalf(sets []*set, half string) error {
	first, ok := map[string]int{"tune": 0, "report": 1}[half]
	if half == "" {
		return nil
	} else if !ok {
		return fmt.Errorf("-half must be tune or report, not %q", half)
	}
	for _, s := range sets {
		var kept []question
		groups := s.groups()
		for i, q := range s.questions {
			if q.group != "" {
				i = slices.Index(groups, q.group)
			}
			if i%2 == first {
				kept = append(kept, q)
			}
		}
		s.questions = kept
	}
	return nil
}

// groups returns the distinct groups of the questions, sorted.
func (s *set) groups() (out []string) {
	for _, q := range s.questions {
		out = append(out, q.group)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// documentOf returns the id that a hit's document has in the set, or "".
func (s *set) documentOf(h *granaryv1.Hit) string {
	at, err := strconv.Atoi(path.Base(h.GetDocument())[1:])
	if err != nil || at >= len(s.documents) {
		return ""
	}
	return s.documents[at].id
}

// answers reports whether one of the hits answers a question.
func (s *set) answers(q question, hits []*granaryv1.Hit) bool {
	return slices.ContainsFunc(hits, func(h *granaryv1.Hit) bool {
		id := s.documentOf(h)
		return q.grades[id] > 0 && (!s.lookAlike || slices.ContainsFunc(q.evidence, func(e evidence) bool {
			return e.document == id && e.isIn(h)
		}))
	})
}

// answering returns the filter for the documents that answer a question.
func (s *set) answering(q question) string {
	ids := []string{`"none"`} // the corpus may lack them
	for i, d := range s.documents {
		if q.grades[d.id] > 0 {
			ids = append(ids, strconv.Quote(fmt.Sprint("d", i)))
		}
	}
	return "document IN [" + strings.Join(ids, ", ") + "]"
}

// knowledgeBase is the same for each run.
func (s *set) knowledgeBase() string {
	return fmt.Sprintf("set-%x", sha256.Sum256([]byte(s.name)))[:20]
}

// files turns the documents into files. Their names and ids are their
// places in the set: ids of sets may have characters that ours cannot.
func (s *set) files() []devserver.Document {
	out := make([]devserver.Document, len(s.documents))
	for i, d := range s.documents {
		text := d.markdown()
		id := fmt.Sprint("d", i)
		out[i] = devserver.Document{
			ID:   id,
			Name: id + ".md",
			Size: int64(len(text)),
			Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil },
		}
		if info, err := os.Stat(d.file); err == nil {
			out[i].Name, out[i].Size = id+filepath.Ext(d.file), info.Size()
			out[i].Open = func() (io.ReadCloser, error) { return os.Open(d.file) }
		}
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

// topic is the name up to a hyphen or dot: covid-en and covid-de answer each other's questions.
func (s *set) topic() string { return s.name[:strings.IndexAny(s.name+"-", "-.")] }
