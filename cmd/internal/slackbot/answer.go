package slackbot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/client"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai/conversation"
	"granary.dev/granary/internal/citemarks"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const sourceNameRunes = 100

// renderAnswer numbers the sources in the order of their first citation. Feedback goes to the knowledge base of the
// first source, or else of the best hit, or else to the one that was asked.
func renderAnswer(a *client.Answer, asked, publicURL string) reply {
	var cited []*v1.Hit
	mark := func(position int32) string {
		if position < 1 || int(position) > len(a.Hits) {
			return ""
		}
		hit := a.Hits[position-1]
		if !slices.Contains(cited, hit) {
			cited = append(cited, hit)
		}
		return fmt.Sprintf("[%d]", slices.Index(cited, hit)+1)
	}

	isCourtesy := a.End.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_COURTESY
	var markdown string
	for _, s := range a.Statements {
		text, marks := citemarks.Place(s.AnswerStatement, mark)
		if s.GetUncited() && !s.GetUnanswered() && !isCourtesy {
			marks = "(no source)"
		}
		if strings.HasSuffix(markdown, "]") { // a parenthesis after a mark would make a link
			markdown += " "
		}
		markdown += conversation.WithMarks(text, marks, s.GetUnsupportedFigures())
	}

	r := reply{sources: listSources(cited, publicURL)}
	switch {
	case a.End.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND:
		markdown += "\n\n" + conversation.Refusal(a.End)
	case a.End.GetPartial() || a.End.GetDoubtful():
		r.notes = append(r.notes, a.End.GetMessage())
	}
	if a.End.GetCutShort() {
		r.notes = append(r.notes, "The answer has reached its length limit.")
	}
	r.text = cmp.Or(toMrkdwn(markdown), "I found no answer.")

	if !isCourtesy {
		for _, hit := range slices.Concat(cited, a.Hits) {
			r.knowledgeBase = cmp.Or(r.knowledgeBase, knowledgeBaseOf(hit.GetDocument()))
		}
		r.knowledgeBase = cmp.Or(r.knowledgeBase, asked)
	}
	return r
}

// listSources fits one text object. If there is no room for all links, the last sources have only their names.
func listSources(hits []*v1.Hit, publicURL string) string {
	var lines []string
	for i, hit := range hits {
		lines = append(lines, fmt.Sprintf("[%d] %s", i+1, escape(nameOf(hit))))
	}
	room := sectionRunes - utf8.RuneCountInString(strings.Join(lines, "\n"))

	console := inprocess.LinksFor(context.Background(), strings.TrimRight(publicURL, "/"))
	for i, hit := range hits {
		address := cmp.Or(linkTarget(hit.GetSourceUrl()), linkTarget(console.Hit(hit)))
		if cost := len(address) + len("<|>"); hit.GetDocument() != "" && address != "" && cost <= room {
			lines[i] = fmt.Sprintf("[%d] <%s|%s>", i+1, address, escape(nameOf(hit)))
			room -= cost
		}
	}
	return shorten(strings.Join(lines, "\n"), sectionRunes)
}

func nameOf(hit *v1.Hit) string {
	name := cmp.Or(hit.GetDisplayName(), hit.GetTitle(), hit.GetSourceUrl(), hit.GetDocument())
	if headings := hit.GetHeadings(); len(headings) > 0 {
		name += " › " + headings[len(headings)-1]
	}
	name = clip.Runes(strings.Join(strings.Fields(name), " "), sourceNameRunes)

	switch {
	case hit.GetVerified():
		return "Verified answer: " + name
	case hit.GetPage() > 0:
		return fmt.Sprintf("%s, page %d", name, hit.GetPage())
	case hit.GetTime() != nil:
		return name + ", " + citemarks.Clock(hit.GetTime().GetStartSeconds())
	}
	return name
}

// knowledgeBaseOf returns the id in the name of a knowledge base or of one of its documents.
func knowledgeBaseOf(name string) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(name, "knowledgeBases/"), "/")
	return id
}
