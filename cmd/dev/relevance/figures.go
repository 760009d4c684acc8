package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// figureSuite has the sets of the measurement of figures. They are not part of the suite for the ranking.
var figureSuite = []suiteSet{
	{"figures-tune", tuningHalf, mmLongBenchSource, figureQuestions(8, 2)},
	{"figures-report", reportingHalf, mmLongBenchSource, figureQuestions(4, 0)},
}

func (q mmLongBenchQuestion) isAboutFigures() bool {
	return strings.Contains(q.Sources, "Chart") || strings.Contains(q.Sources, "Figure")
}

// figureQuestions returns the reader of MMLongBench-Doc's questions on charts and figures. It takes every nth of
// their documents in the order of the file names, beginning with the one at the index first.
func figureQuestions(n, first int) reader {
	return func(folder string) (*set, error) {
		all, err := readMMLongBenchQuestions(folder, mmLongBenchQuestion.isAboutFigures)
		if err != nil {
			return nil, err
		}

		s := &set{}
		for _, q := range all.questions {
			isItsDocument := func(d document) bool { return d.id == q.evidence[0].document }
			if slices.IndexFunc(all.documents, isItsDocument)%n == first {
				s.addQuestionOnFiles(q)
			}
		}
		return s, nil
	}
}

// figureTally counts the outcomes of questions.
type figureTally struct {
	questions  int
	pageFound  int // a hit is on an evidence page
	figureOnIt int // a hit with a figure is on an evidence page
	figureHits int
}

func (t *figureTally) add(q question, hits []*granaryv1.Hit) {
	var pageFound, figureOnIt bool
	for _, h := range hits {
		isEvidence := slices.ContainsFunc(q.evidence, func(e evidence) bool { return e.isIn(h) })
		pageFound = pageFound || isEvidence
		if h.GetFigure() != nil {
			figureOnIt = figureOnIt || isEvidence
			t.figureHits++
		}
	}

	t.questions++
	if pageFound {
		t.pageFound++
	}
	if figureOnIt {
		t.figureOnIt++
	}
}

func (t *figureTally) print(out io.Writer, name string) {
	n := float64(t.questions)
	_, _ = fmt.Fprintf(out, "| %s | %d | %d (%.0f %%) | %d (%.0f %%) | %.1f |\n", name, t.questions,
		t.pageFound, 100*float64(t.pageFound)/n, t.figureOnIt, 100*float64(t.figureOnIt)/n, float64(t.figureHits)/n)
}

// measureFigures asks each question within its document, and prints a row for each document and for each set.
func measureFigures(ctx context.Context, out io.Writer, c *devserver.Client, sets []*set) error {
	_, _ = fmt.Fprintln(
		out,
		"| Document | Questions | Evidence page in ten hits | A figure on it | Figures in ten hits |",
	)
	_, _ = fmt.Fprintln(out, "|---|---|---|---|---|")

	for _, s := range sets {
		var total figureTally
		byDocument := map[string]*figureTally{}
		for _, d := range s.documents {
			byDocument[d.id] = &figureTally{}
		}

		for _, q := range s.questions {
			res, err := s.search(ctx, c, &granaryv1.SearchRequest{
				Query:     q.text,
				Filter:    s.answeringFilter(q),
				Retrieval: &granaryv1.RetrievalConfig{TopN: new(int32(ranks)), Rerank: new(false)},
			})
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			total.add(q, res.GetHits())
			byDocument[q.evidence[0].document].add(q, res.GetHits())
		}

		for _, d := range s.documents {
			byDocument[d.id].print(out, filepath.Base(d.id))
		}
		total.print(out, "**"+s.name+"**")
	}
	return nil
}
