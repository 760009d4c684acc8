package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A server replaces interim vectors as fast as it can, so this measurement builds the index itself.

// interimChunkLetters is the beginning of a document that becomes its only chunk.
const interimChunkLetters = 700

// interimSet is a set with the vectors of both models.
type interimSet struct {
	*set
	passages       []embed.Input
	final, interim []pipeline.Embedding
	queries        []search.Query
}

// measureInterim prints how well documents are found while some have interim vectors.
func measureInterim(ctx context.Context, o options) error {
	sets, err := readSets(o.folder, o.selection, os.Stderr)
	if err != nil {
		return err
	}
	model, err := transformer.Open(o.interimModel, transformer.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = model.Close() }()
	local := embed.NewLocal("local", func() (embed.Runner, error) { return model, nil })

	var body [][]string
	for _, s := range sets {
		if s.judgesPassages() || s.documents[0].file != "" {
			continue
		}
		embedded, err := embedTwice(ctx, s, local, embed.NewBuiltin(1))
		if err != nil {
			return err
		}

		final, err := embedded.ask(ctx, nil)
		if err != nil {
			return err
		}
		body = append(body, []string{s.name, "none", interimCell(nil), interimCell(final)})

		for _, oneIn := range []int{20, 2, 1} {
			fresh, older, err := embedded.rate(ctx, oneIn)
			if err != nil {
				return err
			}
			body = append(body, []string{s.name, fmt.Sprint("1 in ", oneIn), interimCell(fresh), interimCell(older)})
		}
	}

	printTable(os.Stdout, []string{"set", "new documents", "questions on those", "on the others"}, body)
	return nil
}

func interimCell(verdicts []verdict) string {
	if len(verdicts) == 0 {
		return "–"
	}

	mean := meanVerdict(verdicts)
	return fmt.Sprintf("%.3f / %.3f", mean.ndcg, mean.found)
}

func embedTwice(ctx context.Context, s *set, local *embed.Local, builtIn *embed.Builtin) (*interimSet, error) {
	scale, err := local.Scale()
	if err != nil {
		return nil, err
	}

	// A set that is not in English ends in its language, as covid-faq-de does.
	language := "en"
	if suffix := s.name[strings.LastIndexByte(s.name, '-')+1:]; len(suffix) == len(language) {
		language = suffix
	}

	out := &interimSet{set: s}
	for _, q := range s.questions {
		in := embed.Input{Text: q.text, Language: language}
		final, finalErr := local.Query(ctx, in)
		interim, interimErr := builtIn.Query(ctx, in)
		if err := errors.Join(finalErr, interimErr); err != nil {
			return nil, err
		}
		out.queries = append(out.queries, search.Query{
			Text:       q.text,
			Language:   language,
			Calibrated: true,
			Vectors:    final,
			Local:      search.LocalModel{Scale: scale, Interim: interim},
		})
	}

	for _, d := range s.documents {
		letters := []rune(d.content())
		text := string(letters[:min(len(letters), interimChunkLetters)])
		out.passages = append(out.passages, embed.Input{Text: text, Language: language})
	}
	if out.final, err = local.Passages(ctx, out.passages); err != nil {
		return nil, err
	}
	out.interim, err = builtIn.Passages(ctx, out.passages)
	return out, err
}

// rate gives one document in some interim vectors, each in its turn. It rates the questions on those and on the others.
func (s *interimSet) rate(ctx context.Context, oneIn int) (fresh, older []verdict, err error) {
	verdicts := make(map[bool][]verdict)
	for turn := range oneIn {
		isNew := make(map[string]bool)
		for i, d := range s.documents {
			isNew[d.id] = i%oneIn == turn
		}

		all, err := s.ask(ctx, isNew)
		if err != nil {
			return nil, nil, err
		}
		for i, q := range s.questions {
			kind := isNew[q.evidence[0].document]
			verdicts[kind] = append(verdicts[kind], all[i])
		}
	}
	return verdicts[true], verdicts[false], nil
}

// ask returns the verdict on each question, in an index where some documents have interim vectors.
func (s *interimSet) ask(ctx context.Context, isNew map[string]bool) (verdicts []verdict, err error) {
	docs := make([]search.SegmentDoc, len(s.passages))
	for i, p := range s.passages {
		docs[i] = search.SegmentDoc{
			ID:         documentID(i),
			Language:   p.Language,
			Chunks:     []pipeline.Chunk{{Text: p.Text, Language: p.Language}},
			Embeddings: s.final[i : i+1],
		}
		if isNew[s.documents[i].id] {
			docs[i].Embeddings = s.interim[i : i+1]
		}
	}

	segment, err := search.BuildSegment(docs)
	if err != nil {
		return nil, err
	}
	index := search.New(search.Options{})
	defer index.Close()
	if err := index.Apply(search.Batch{Add: []*search.Segment{segment}}); err != nil {
		return nil, err
	}

	for i, q := range s.questions {
		res, err := index.View().Search(ctx, s.queries[i])
		if err != nil {
			return nil, err
		}

		var hits []*granaryv1.Hit
		for _, h := range res.Hits {
			hits = append(hits, &granaryv1.Hit{Document: h.DocumentID})
		}
		verdicts = append(verdicts, s.judge(q, hits))
	}
	return verdicts, nil
}
