package evidence

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"granary.dev/granary/gateway/chunklinks"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// actions has the tools of research mode, and how a step with each is described.
var actions = map[string]string{
	tools.Query:         "Search",
	tools.Read:          "Read",
	tools.Grep:          "Find",
	tools.ListDocuments: "List documents",
	tools.ListFacets:    "Count by field",
	tools.Calculate:     "Calculate",
}

// definitions has those tools, by whether a question covers only one knowledge base.
var definitions = map[bool]func() ([]tools.Tool, error){true: defineOnce(true), false: defineOnce(false)}

func defineOnce(one bool) func() ([]tools.Tool, error) {
	return sync.OnceValues(func() ([]tools.Tool, error) {
		all, err := tools.Definitions(one)
		return slices.DeleteFunc(all, func(t tools.Tool) bool { return actions[t.Name] == "" }), err
	})
}

// maxStepRunes limits the description and the error of a step.
const maxStepRunes = 200

// Research runs an LLM's tool calls, and adds their passages to the evidence.
type Research struct {
	*Evidence
	Tools []tools.Tool
	Steps int // reported so far

	admit  func(context.Context) error
	report func(*v1.ResearchStep) error
}

// Research reports the question's own search as the first step. admit is called before each further step, and report
// after it. Their errors end the research.
func (e *Evidence) Research(admit func(context.Context) error, report func(*v1.ResearchStep) error) (*Research, error) {
	offered, err := definitions[len(e.api.bases) == 1]()
	if err != nil {
		return nil, err
	}
	r := &Research{Evidence: e, Tools: offered, admit: admit, report: report}
	return r, r.reportStep(tools.Query, e.api.req.GetQuestion(), len(e.Hits), "")
}

// Call runs a tool, and returns the indexes in Hits of up to maxBytes of its passages. A mistake of the
// LLM is no error: the note explains it.
func (r *Research) Call(
	ctx context.Context,
	name string,
	arguments []byte,
	maxBytes int,
) (hits []int, note string, err error) {
	if err := r.admit(ctx); err != nil {
		return nil, "", err
	}
	at := slices.IndexFunc(r.Tools, func(t tools.Tool) bool { return t.Name == name })
	if at < 0 {
		const unknown = "There is no such tool."
		return nil, unknown, r.reportStep("", "", 0, unknown)
	}
	ctx = r.scoped(ctx)
	result, err := r.tools.Call(ctx, r.Tools[at], arguments)
	if err != nil {
		r.HasFacets = r.HasFacets || name == tools.Calculate // its errors quote tables
		note = tools.Explain(ctx, err)
		return nil, note, r.reportStep(name, subjectOf(arguments), 0, note)
	}
	hits, note = r.add(result, maxBytes), result.Note
	r.HasFacets = r.HasFacets || name == tools.ListFacets || result.QuotesUnlisted
	r.repeatWarnings(result)
	subject, omitted := subjectOf(arguments), len(result.Hits)-len(hits)
	if name == tools.Read {
		subject = nameOf(result.Hits[0])
	}
	switch {
	case omitted > 0 && result.Resume != nil:
		note = result.Resume(len(hits))
	case omitted > 0:
		note += fmt.Sprintf(" %d more passages did not fit.", omitted)
	}
	return hits, result.Warning + " " + note, r.reportStep(name, subject, len(hits), "")
}

func (r *Research) add(result *tools.Result, maxBytes int) (hits []int) {
	const headerBytes = 100 // of a passage in the prompt, without its id and title
	r.Listed = append(r.Listed, result.Documents...)
	for _, h := range result.Hits {
		maxBytes -= len(chunklinks.Text(h, "")) + len(tools.ID(h)) + len(tools.Title(h)) + headerBytes
		if maxBytes < 0 && len(hits) > 0 {
			break
		}
		at := IndexOf(r.Hits, h)
		if at < 0 {
			at, r.Hits = len(r.Hits), append(r.Hits, h)
		}
		hits = append(hits, at)
	}
	return hits
}

// Keep reduces the evidence to some hits, in the given order, which is how the conclusions number them. A whole
// document stays if the LLM has not looked further.
func (r *Research) Keep(hits []int, conclusions string) {
	if r.Required > 0 && r.Steps == 1 {
		return
	}

	if r.Conclusions = conclusions; conclusions != "" { // they may quote any hit that the LLM has read
		for _, h := range r.Hits {
			r.Listed = append(r.Listed, &v1.CountedDocument{Document: h.GetDocument(), Version: h.GetVersion()})
		}
	}

	kept := make([]*v1.Hit, len(hits))
	for i, at := range hits {
		kept[i] = r.Hits[at]
	}
	r.Hits, r.Required = kept, 0
}

func subjectOf(arguments []byte) string {
	var a struct{ Query, Pattern, Words, Field, Filter, SQL, Table string }
	_ = json.Unmarshal(arguments, &a) // the tool reports invalid arguments
	return strings.Join(
		slices.DeleteFunc(
			[]string{a.Query, a.Pattern, a.Words, a.Field, a.Filter, a.SQL, a.Table},
			func(s string) bool { return s == "" },
		),
		", ",
	)
}

func (r *Research) reportStep(tool, subject string, passages int, failure string) error {
	line := func(s string) string {
		return clip.Runes(strings.Join(strings.Fields(strings.ToValidUTF8(s, "")), " "), maxStepRunes)
	}
	description, known := actions[tool]
	if !known {
		description = "Unknown tool"
	} else if subject != "" {
		description += ": " + subject
	}
	r.Steps++
	return r.report(&v1.ResearchStep{
		Tool:         tool,
		Description:  line(description),
		PassageCount: int32(passages),
		Error:        line(failure),
	})
}
