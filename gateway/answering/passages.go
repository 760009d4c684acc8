package answering

import (
	"context"
	"strings"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/chunklinks"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// promptFor returns the input of the prompt that writes the answer.
func (j *Job) promptFor(c *Context) prompts.Question {
	q := questionWith(j.questionFor(c), c.Evidence)
	q.PartEnds, q.MaxPrompt = c.partEnds, c.maxPrompt
	if len(c.partEnds) > 1 { // each call has its own reading order
		q.Passages = nil
		for _, end := range c.partEnds {
			q.Passages = append(q.Passages, withPassages(q, c.Hits[len(q.Passages):end]).Passages...)
		}
	}
	j.Attachments.markEarlier(q.Passages)
	q.Figures = j.Attachments.withImages(q.Figures, c.Hits)
	q.DividesRows = c.dividesRows

	q.MaySearchAgain = j.allowsSecondSearch(c)
	if c.earlier == nil {
		return q
	}

	// The request limits the length of the whole answer.
	const bytesPerToken = 4
	if q.Begun = c.earlier.sent; q.MaxTokens > 0 {
		q.MaxTokens = max(1, q.MaxTokens-len(strings.Join(q.Begun, ""))/bytesPerToken)
	}
	return q
}

// questionWith adds the evidence to a question.
func questionWith(q prompts.Question, e *evidence.Evidence) prompts.Question {
	q.Required = e.Required
	q.Optional = e.Optional
	q.Conclusions = e.Conclusions
	q.MayLackRows = e.MayLackRows()
	q.Figures = figuresOf(e)
	return withPassages(q, e.Hits)
}

// withPassages gives a question the passages of one prompt.
func withPassages(q prompts.Question, hits []*v1.Hit) prompts.Question {
	q.Passages = passagesOf(hits, q.Text)

	var previous *v1.Hit
	order := passages.ReadingOrder(hits)
	for position, at := range order {
		hit := hits[at]
		isCut := position+1 < len(order) && continuesBlock(hits[order[position+1]], hit)

		q.Passages[at].Position = position
		if isCut {
			q.Passages[at].Text = textOf(hit, q.Text, isCut)
		}
		if passages.Follows(hit, previous) {
			q.Passages[at].Continuation = textOf(passages.WithoutOverlap(hit, previous), q.Text, isCut)
		}
		previous = hit
	}
	return q
}

// continuesBlock reports whether only one byte lies between two hits, like the line end at a cut in a code block.
func continuesBlock(h, previous *v1.Hit) bool {
	return passages.Follows(h, previous) && h.GetStart() == previous.GetEnd()+1
}

// textOf returns a hit's text and its links. If it is cut within a block, the links go first, or they would stand in
// the middle of code.
func textOf(h *v1.Hit, question string, isCut bool) string {
	text, links := typedmeta.PassageOf(h), chunklinks.List(h, question)
	if isCut && links != "" {
		return strings.TrimSpace(links) + "\n\n" + text
	}
	return text + links
}

func passagesOf(hits []*v1.Hit, question string) (out []answercheck.Passage) {
	for _, h := range hits {
		out = append(out, passageOf(h, question))
	}
	return out
}

func passageOf(h *v1.Hit, question string) answercheck.Passage {
	p := answercheck.Passage{
		Document: passages.SourceOf(h),
		Title:    tools.Title(h),
		Text:     textOf(h, question, false),
		URL:      h.GetSourceUrl(),
		Page:     int(h.GetPage()),
	}
	if h.GetDocumentTime() != nil {
		p.Date = h.GetDocumentTime().AsTime()
	}
	if h.GetDocument() != "" {
		p.ID = tools.ID(h)
	}
	p.IsFigure = h.GetFigure() != nil
	p.IsVerified = h.GetVerified()
	p.IsAttached = h.GetAttachment() != ""
	if isAttachedResult(h) {
		p.Document = "" // it is no piece of the file
	}
	p.FromTool = p.Document == ""
	return p
}

// figuresOf offers the figures among the hits to the LLM.
func figuresOf(e *evidence.Evidence) prompts.Figures {
	load := func(ctx context.Context, hit int) (llm.Image, error) {
		image, err := e.Image(ctx, hit, llm.ImageSize)
		return llm.Image{
			Data:      image.GetData(),
			MediaType: image.GetMediaType(),
			Width:     int(image.GetWidth()),
			Height:    int(image.GetHeight()),
		}, err
	}
	return prompts.Figures{Passages: e.Figures(), Load: load}
}
