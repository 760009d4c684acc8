package answering

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The LLM may only say what passages support. So a follow-up such as "Translate that" needs the passages of the previous
// answer, which its own words do not find.

// Citation is a passage that an answer has cited. Its JSON form is stored.
type Citation struct {
	Document string `json:"document"`
	Version  int64  `json:"version"`
	End      int64  `json:"end"` // the byte offset at which its chunk ends
}

// The follow-up may change the subject, so recalled passages leave room for its own hits.
const (
	hitsBeforeCited = 3
	citedShare      = 2 // they get up to 1/citedShare of the prompt
	guessedShare    = 4 // the same, if the citations are unknown
)

var citationMark = lazyregexp.New(`\[\d+\]`)

// recall adds the passages of the previous answer. They are read again as the caller, so one that is now hidden,
// replaced or outside the request's filter is left out.
func (j *Job) recall(ctx context.Context, c *Context, promptBytes int) {
	history := j.Request.GetHistory()
	if len(history) == 0 || history[len(history)-1].GetAnswer() == "" {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	if cited := j.readCited(ctx, c, promptBytes/citedShare); len(cited) > 0 {
		c.supplement(min(hitsBeforeCited, len(c.Hits)), cited)
		j.keepLimits(c)
		return
	}
	if !c.mayExpand() {
		return
	}

	// A client that keeps the history sends only its text. An answer repeats the words of its passages.
	previous := history[len(history)-1]
	words := previous.GetQuestion() + "\n" + citationMark.ReplaceAllString(previous.GetAnswer(), "")
	similar := c.SearchWords(ctx, words)
	c.supplement(len(c.Hits), passages.FirstBytes(similar, promptBytes/guessedShare))
}

// readCited returns the first cited passages that the caller may read, with about maxBytes of text.
func (j *Job) readCited(ctx context.Context, c *Context, maxBytes int) (cited []*v1.Hit) {
	for _, at := range j.Cited {
		if h := c.ChunkEndingAt(ctx, at.Document, at.Version, at.End); h != nil {
			cited = append(cited, h)
			maxBytes -= len(h.GetText())
		}
		if maxBytes <= 0 {
			break
		}
	}
	return cited
}

// keepLimits lets added passages take the places of the last hits, if the context may not grow.
func (j *Job) keepLimits(c *Context) {
	if !c.mayExpand() {
		c.Hits = limitHits(c.Hits, int(settingsOf(c.search).GetTopN()), j.maxPerDocument(c.search))
	}
}

// supplement inserts the passages that the context lacks at an index.
func (c *Context) supplement(at int, more []*v1.Hit) {
	for _, h := range slices.Backward(more) {
		if !passages.Contains(c.Hits, h) {
			h = proto.CloneOf(h) // the result cache shares hits
			h.Supplementary = true
			c.Hits = slices.Insert(c.Hits, at, h)
		}
	}
}
