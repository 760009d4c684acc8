package answering

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// To compare a contract with a policy, the LLM needs each clause in the same prompt as the rules that concern it. So
// attachments are read in parts, and the text of each part finds its own passages in the knowledge base.

// Attachments are the files of a conversation.
type Attachments struct {
	Files []*attachment.File // those of the latest question first
	Gaps  []string           // about files that were left out
	Own   int                // how many of the files came with the latest question
}

// isEarlier reports whether the latest question has files, and this is none of them.
func (a Attachments) isEarlier(id string) bool {
	return a.Own > 0 && slices.ContainsFunc(a.Files[a.Own:], func(f *attachment.File) bool { return f.ID == id })
}

// markEarlier lets the LLM know which file "And this one?" means.
func (a Attachments) markEarlier(all []answercheck.Passage) {
	for i, p := range all {
		all[i].IsEarlier = a.isEarlier(p.Document)
	}
}

// Add adds the files that are not there yet.
func (a *Attachments) Add(files ...*attachment.File) {
	for _, f := range files {
		if !slices.ContainsFunc(a.Files, func(known *attachment.File) bool { return known.ID == f.ID }) {
			a.Files = append(a.Files, f)
		}
	}
}

// Searches by the text of attachments.
const (
	maxContentSearches        = 24 // for one context, unless it has more parts
	maxContentSearchesPerPart = 8
	hitsPerContentSearch      = 3
	// contentQueryBytes can be generous, because a search keeps only the rarest words.
	contentQueryBytes = 4 << 10
)

// leadingHits is how many passages of the knowledge base precede a part's attachments. They remain if the prompt has to
// be shortened.
const leadingHits = 2

// outlineBytes is how much of the attachments the LLM gets to write queries.
const outlineBytes = 1500

// outline returns the name and the beginning of each file.
func (a Attachments) outline() string {
	var lines []string
	for _, f := range a.Files {
		line, maxBytes := f.Name+":", outlineBytes/len(a.Files)
		if a.isEarlier(f.ID) {
			line = "(attached earlier) " + line
		}
		for i := 0; i < len(f.Chunks) && len(line) < maxBytes; i++ {
			line += " " + strings.Join(strings.Fields(f.Chunks[i].Text), " ")
		}
		lines = append(lines, clip.Bytes(line, maxBytes))
	}
	return strings.Join(lines, "\n")
}

// gaps returns what the files lack before any is chosen for a prompt.
func (a Attachments) gaps(calculated calculation) []string {
	gaps := slices.Clone(a.Gaps)
	for _, f := range a.Files {
		warnings := f.Warnings
		if slices.Contains(calculated.read, f) { // a query reads all rows, however few the text has
			warnings = slices.DeleteFunc(slices.Clone(warnings), attachment.IsTruncation)
		}
		if len(warnings) > 0 {
			gaps = append(gaps, fmt.Sprintf("About the attachment %q: %s.", f.Name, strings.Join(warnings, "; ")))
		}
	}
	return gaps
}

// unattached is what a context had before the attachments were added.
type unattached struct {
	plan          prompts.Plan
	named, ranked []*v1.Hit
	gaps          []string
}

// shrinkParts divides the attachments anew, for a model with a smaller context window than configured.
func (j *Job) shrinkParts(ctx context.Context, c *Context, overflow *prompts.OverflowError) error {
	if c.maxPrompt == 0 {
		c.Notes = append(c.Notes, overflow.Fallback.Message)
	}
	c.maxPrompt = overflow.MaxPrompt
	c.Hits = nil // nobody has read them

	if err := j.attach(ctx, c); err != nil {
		return err
	}
	return j.Listener.Assembled(ctx, c)
}

// attach rebuilds a context from the attachments, and from as many of its passages as fit beside each part of them.
func (j *Job) attach(ctx context.Context, c *Context) error {
	plan, named, ranked := c.unattached.plan, c.unattached.named, c.unattached.ranked
	c.clear()

	// The note on rows takes room, so it is counted before it is known to be needed.
	c.dividesRows = slices.ContainsFunc(j.Attachments.Files, hasRows)
	q, configured := j.promptFor(c), j.LLM.Budget().Prompt
	chosen := chooseReading(j.Attachments.Files, readingOptions{
		room:      j.LLM.Room(q),
		queries:   c.Queries,
		page:      evidence.PageOf(q.Text, plan.Intent),
		isLookup:  plan.IsLookup && q.Text != prompts.FileQuestion && c.earlier == nil && j.allowsSecondSearch(c),
		shrinkage: configured / cmp.Or(c.maxPrompt, configured),

		calculated: c.calculated,
	})
	divided := dividedTables(j.Attachments.Files, c.calculated, chosen.parts)
	c.Gaps = slices.Concat(c.unattached.gaps, chosen.gaps, c.calculated.gaps(divided))
	c.isLookup, c.dividesRows = chosen.isLookup, len(divided) > 0 || chosen.isAbridged

	lacksNamed, lacksRelated := false, false
	for _, part := range chosen.parts {
		// These searches may reach a limit that the question alone would not, which must not cost its answer.
		related, err := j.searchContent(ctx, c, part, max(1, maxContentSearches/len(chosen.parts)))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && !lacksRelated {
			j.LLM.log.WarnContext(ctx, "failed to search by the text of an attachment", "error", err)
			c.Gaps = append(c.Gaps, "The documents could not be searched for all the text of the attachments.")
			lacksRelated = true
		}

		others := j.besideAttachments(c, named, ranked, related)
		lead := min(leadingHits, len(others), len(passages.FirstBytes(others, j.LLM.Room(q)/smallShare)))
		hits := slices.Concat(others[:lead], part, others[lead:])
		hits = hits[:max(lead+len(part), j.LLM.Fit(withPassages(q, hits)))]
		lacksNamed = lacksNamed || len(hits)-len(part) < len(named)

		c.Required = len(c.Hits) + lead + len(part)
		c.Hits = append(c.Hits, hits...)
		c.partEnds = append(c.partEnds, len(c.Hits))
	}

	if lacksNamed {
		c.Gaps = append(c.Gaps, "Beside the attachments, there was room for only a part of the named documents.")
	}
	return nil
}

// clear empties a context. The conclusions of research go too, because they cite the hits by position.
func (c *Context) clear() {
	// A list or a calculation may quote a hit that finds no room afterwards.
	if slices.ContainsFunc(c.Hits, func(h *v1.Hit) bool { return h.GetDocument() == "" }) {
		c.listAsSources(c.Hits)
	}

	c.Hits, c.partEnds, c.Conclusions = nil, nil, ""
	c.Required, c.Optional = 0, 0
}

// besideAttachments orders the passages of the knowledge base for one part, the most important first. The words of a
// question such as "Is this allowed?" find little, so the hits of the attachments get two of every three places.
func (j *Job) besideAttachments(c *Context, named, ranked, related []*v1.Hit) []*v1.Hit {
	out := slices.Clone(named)
	take := func(from *[]*v1.Hit) {
		at := slices.IndexFunc(*from, func(h *v1.Hit) bool { return evidence.IndexOf(out, h) < 0 })
		if at < 0 {
			*from = nil
			return
		}
		out, *from = append(out, (*from)[at]), (*from)[at+1:]
	}

	for len(ranked)+len(related) > 0 {
		take(&ranked)
		take(&related)
		take(&related)
	}

	if !c.mayExpand() {
		limited := limitHits(out[len(named):], int(settingsOf(c.search).GetTopN()), j.maxPerDocument(c.search))
		out = out[:len(named)+len(limited)]
	}
	return out
}

// searchContent returns the passages of the knowledge base that resemble some text, with the best hit of each stretch
// of it first. Its queries are the user's file, so the context does not list them.
func (j *Job) searchContent(ctx context.Context, c *Context, part []*v1.Hit, searches int) ([]*v1.Hit, error) {
	saysNothing := func(h *v1.Hit) bool { return isAttachedResult(h) || h.GetText() == figureMarker }
	part = slices.DeleteFunc(slices.Clone(part), saysNothing)
	searches = min(searches, maxContentSearchesPerPart, len(part))

	var queries []string
	for i := range searches {
		if query := contentQuery(part[i*len(part)/searches : (i+1)*len(part)/searches]); query != "" {
			queries = append(queries, query)
		}
	}
	results, err := j.searchAll(ctx, c.search, queries, forContent)

	var related []*v1.Hit
	for rank := range hitsPerContentSearch {
		for _, found := range results {
			if rank < len(found.GetHits()) {
				related = append(related, found.GetHits()[rank])
			}
		}
	}
	return passages.WithoutNeighbours(related), err
}

// forContent leaves out what suits only a typed question. A reranker would take seconds for each of these queries, and
// the corrections of typos would put words of the file into the result cache.
func forContent(req *v1.SearchRequest) {
	retrieval := cmp.Or(proto.CloneOf(req.GetRetrieval()), &v1.RetrievalConfig{})
	retrieval.Rerank, retrieval.TypoTolerance = new(false), new(false)
	req.Retrieval, req.ContextBytes = retrieval, 0
}

// contentQuery returns only the words of some passages, because quotes and signs in a query are operators.
func contentQuery(hits []*v1.Hit) string {
	var words []string
	for _, h := range hits {
		text := strings.Join(append(slices.Clone(h.GetHeadings()), h.GetText()), " ")
		words = append(words, wordsOf(clip.Bytes(text, contentQueryBytes/len(hits)))...)
	}
	return clip.Bytes(strings.Join(words, " "), contentQueryBytes)
}

// wordsOf returns the words of a text in lower case.
func wordsOf(text string) []string {
	isSeparator := func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Mark, unicode.Number) }
	return strings.FieldsFunc(strings.ToLower(text), isSeparator)
}

// promptBytesOf estimates the room that some passages take in a prompt.
func promptBytesOf(hits ...*v1.Hit) (bytes int) {
	const header = 64 // the mark, the number and the page
	for _, h := range hits {
		bytes += header + len(tools.Title(h)) + len(h.GetText())
	}
	return bytes
}
