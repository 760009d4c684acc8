package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	verifiedCount = 50
	verifiedWords = 60 // of its evidence are the answer to a question
)

// measureVerified turns some questions of each set into verified answers. It shows what that costs the questions with
// other evidence, and how often those with the same evidence find the answer.
func (llm *recordingLLM) measureVerified(ctx context.Context, out io.Writer, c *devserver.Client, sets []*set) error {
	var body [][]string
	for _, s := range sets {
		if len(s.questions) < 2*verifiedCount {
			continue
		}

		for _, split := range []answeredSplit{splitByDocument(s), splitByPassage(s)} {
			if len(split.others) == 0 {
				continue
			}
			row, err := llm.compareVerified(ctx, c, s, split)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			body = append(body, row)
		}
	}

	printTable(out, []string{
		"without → with verified answers", "half", "questions", "nDCG@10", "found", "evidence in the prompt",
		"the same question finds it", "one on the same passage does",
	}, body)
	return nil
}

// answeredSplit divides the questions of a set into those that get a verified answer, and those that are rated.
type answeredSplit struct {
	name             string
	answered, others []question
}

// splitByDocument answers the questions on a few documents, and rates those on the rest.
func splitByDocument(s *set) answeredSplit {
	sorted := slices.SortedStableFunc(slices.Values(s.questions), func(a, b question) int {
		return strings.Compare(a.evidence[0].document, b.evidence[0].document)
	})
	answered, others := sorted[:verifiedCount], sorted[verifiedCount:]

	others = slices.DeleteFunc(others, func(q question) bool {
		return q.evidence[0].document == answered[verifiedCount-1].evidence[0].document
	})
	return answeredSplit{"on other documents", answered, others}
}

// splitByPassage is the hard case: many rated questions are on the very subject of an answer, which counts as a miss.
func splitByPassage(s *set) answeredSplit {
	var answered []question
	for i := range verifiedCount {
		answered = append(answered, s.questions[i*len(s.questions)/verifiedCount])
	}

	others := slices.DeleteFunc(slices.Clone(s.questions), func(q question) bool {
		return slices.ContainsFunc(answered, q.sharesEvidence)
	})
	return answeredSplit{"on other passages", answered, others}
}

func (llm *recordingLLM) compareVerified(
	ctx context.Context,
	c *devserver.Client,
	s *set,
	split answeredSplit,
) (row []string, err error) {
	answered, others := split.answered, *s
	others.questions = split.others

	chunks, err := listChunks(ctx, c, s)
	if err != nil {
		return nil, err
	}
	labels := others.labelChunks(chunks)
	rateOthers := func() ([]float64, error) {
		v, err := defaultSearch.rate(ctx, c, &others)
		if err != nil {
			return nil, err
		}
		score, err := llm.ratePrompts(ctx, c, &others, labels, nil)
		return []float64{v.ndcg, v.found, score.whole}, err
	}
	before, err := rateOthers()
	if err != nil {
		return nil, err
	}

	defer func() { // also after an interrupt: the data folder outlives this run
		for at := len(s.documents); at < len(others.documents); at++ {
			req := &granaryv1.DeleteDocumentRequest{Name: s.documentName(at)}
			_, failure := c.Documents.DeleteDocument(context.WithoutCancel(ctx), req)
			err = errors.Join(err, failure)
		}
	}()
	if err := others.addVerified(ctx, c, answered, chunks); err != nil {
		return nil, err
	}
	after, err := rateOthers()
	if err != nil {
		return nil, err
	}

	row = []string{s.name, s.half, fmt.Sprintf("%d %s", len(others.questions), split.name)}
	for i := range before {
		row = append(row, fmt.Sprintf("%.3f → %.3f", before[i], after[i]))
	}
	same, related, err := others.rateFinding(ctx, c, s.questions, answered)
	llm.takePrompts() // or they would count for the next set
	return append(row, same.String(), related.String()), err
}

func (q question) sharesEvidence(other question) bool {
	return slices.ContainsFunc(q.evidence, func(e evidence) bool { return slices.Contains(other.evidence, e) })
}

// addVerified adds a verified answer to each question, whose text becomes its id in the set.
func (s *set) addVerified(
	ctx context.Context,
	c *devserver.Client,
	questions []question,
	chunks []*granaryv1.Hit,
) error {
	var added []*granaryv1.Document
	for _, q := range questions {
		words := strings.Fields(s.textOf(q.evidence[0], chunks))
		d := document{id: q.text, title: q.text, text: strings.Join(words[:min(len(words), verifiedWords)], " ")}

		res, err := c.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
			Source: &granaryv1.CreateDocumentRequest_Text{Text: d.content()},
			Spec: &granaryv1.DocumentSpec{
				KnowledgeBase: s.knowledgeBase(),
				DocumentId:    documentID(len(s.documents)),
				DisplayName:   q.text,
				MediaType:     "text/markdown",
				Verification:  &granaryv1.Verification{},
			},
		})
		if err != nil {
			return err
		}
		added = append(added, res.GetDocument())
		s.documents = append(slices.Clip(s.documents), d)
	}

	if err := c.Wait(ctx, s.knowledgeBase(), added); err != nil {
		return err
	}
	return settle(ctx, c, []*set{s})
}

// textOf returns the passage of some evidence, or else its first chunk.
func (s *set) textOf(e evidence, chunks []*granaryv1.Hit) string {
	at := slices.IndexFunc(chunks, func(h *granaryv1.Hit) bool { return s.documentOf(h) == e.document && e.isIn(h) })
	if e.passage != "" || at < 0 {
		return e.passage
	}
	return chunks[at].GetText()
}

// rateFinding counts how often the passages for a question have a verified answer with its evidence.
func (s *set) rateFinding(
	ctx context.Context,
	c *devserver.Client,
	all, answered []question,
) (same, related rate, err error) {
	for _, q := range all {
		var fitting []string
		for _, a := range answered {
			if q.sharesEvidence(a) {
				fitting = append(fitting, a.text)
			}
		}
		if len(fitting) == 0 {
			continue
		}

		hits, err := passagesOf(ctx, c, &granaryv1.AskRequest{KnowledgeBase: s.knowledgeBase(), Question: q.text})
		if err != nil {
			return same, related, err
		}
		isFound := slices.ContainsFunc(
			hits,
			func(h *granaryv1.Hit) bool { return slices.Contains(fitting, s.documentOf(h)) },
		)
		if slices.Contains(fitting, q.text) {
			same.add(isFound)
		} else {
			related.add(isFound)
		}
	}
	return same, related, nil
}
