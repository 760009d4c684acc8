package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// evidence is the place in a document that answers a question: a page or a passage.
type evidence struct {
	document string
	page     int // from 1
	passage  string
}

// isIn reports whether a hit in the document is on the page, or has the middle of the passage.
func (e evidence) isIn(h *granaryv1.Hit) bool {
	if e.page > 0 {
		return int(h.GetPage()) == e.page
	}
	const around = 4 // words
	words := strings.Fields(e.passage)
	middle := words[max(0, len(words)/2-around):min(len(words), len(words)/2+around)]
	return strings.Contains(strings.Join(strings.Fields(h.GetText()), ""), strings.Join(middle, ""))
}

// lookAlikeTable shows how often the evidence is among ten hits.
func lookAlikeTable() table {
	return table{
		head:    "evidence in ten hits | with meaningless file names | with a filter on the document",
		applies: func(s *set) bool { return s.lookAlike },
		row: func(ctx context.Context, c *devserver.Client, s *set) (string, error) {
			var named, unnamed, filtered rate
			a := asker{client: c, set: s, retrieval: &granaryv1.RetrievalConfig{TopN: new(int32(ranks))}}
			a.rename(ctx, false)
			for _, q := range s.questions {
				unnamed.add(s.answers(q, a.ask(ctx, q.text, "").GetHits()))
			}
			a.rename(ctx, true)
			for _, q := range s.questions {
				named.add(s.answers(q, a.ask(ctx, q.text, "").GetHits()))
				filtered.add(s.answers(q, a.ask(ctx, q.text, s.answering(q)).GetHits()))
			}
			return fmt.Sprintf("%v | %v | %v", &named, &unnamed, &filtered), a.err
		},
	}
}

// rename gives the documents the names of their files, or meaningless ones. Names are not embedded, so
// this equals adding the files again.
func (a *asker) rename(ctx context.Context, original bool) {
	for i, f := range a.set.files() {
		if original {
			f.Name = filepath.Base(a.set.documents[i].file)
		}
		if a.err == nil {
			_, a.err = a.client.Documents.UpdateDocument(ctx, &granaryv1.UpdateDocumentRequest{
				Document: &granaryv1.Document{
					Name:        "knowledgeBases/" + a.set.knowledgeBase() + "/documents/" + f.ID,
					DisplayName: f.Name,
				},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}}})
		}
	}
}

const financeBenchQuestions = "data/financebench_open_source.jsonl"

// readFinanceBench reads a checkout of FinanceBench. Its halves have different companies.
func readFinanceBench(folder string) (*set, error) {
	s := &set{name: filepath.Base(folder), lookAlike: true}
	type entry struct {
		Company, Question string
		Evidence          []struct {
			Document string `json:"doc_name"`
			Page     int    `json:"evidence_page_num"` // from 0
		}
	}
	return s, readLines(filepath.Join(folder, financeBenchQuestions), func(l entry) {
		q := question{text: l.Question, group: l.Company}
		for _, e := range l.Evidence {
			q.evidence = append(q.evidence, evidence{
				document: filepath.Join(folder, "pdfs", e.Document+".pdf"),
				page:     e.Page + 1,
			})
		}
		s.addWithFiles(q)
	})
}

// legalBenchCorpus returns the folder with the documents of a benchmark of LegalBench-RAG.
func legalBenchCorpus(benchmark string) string {
	return filepath.Join(filepath.Dir(benchmark), "..", "corpus")
}

// readLegalBench reads one benchmark of LegalBench-RAG. Its halves have different contracts.
func readLegalBench(path string) (*set, error) {
	s := &set{name: strings.TrimSuffix(filepath.Base(path), ".json"), lookAlike: true}
	type benchmark struct {
		Tests []struct {
			Query    string
			Snippets []struct {
				File   string `json:"file_path"`
				Answer string
			}
		}
	}
	return s, readLines(path, func(b benchmark) {
		for _, t := range b.Tests {
			q := question{text: t.Query}
			for _, e := range t.Snippets {
				q.group, q.evidence = e.File, append(q.evidence, evidence{
					document: filepath.Join(legalBenchCorpus(path), e.File),
					passage:  e.Answer,
				})
			}
			s.addWithFiles(q)
		}
	})
}

// addWithFiles adds a question and the files of its evidence, unless one is missing.
func (s *set) addWithFiles(q question) {
	if len(q.evidence) == 0 || slices.ContainsFunc(q.evidence, func(e evidence) bool { return !exists(e.document) }) {
		return
	}
	q.grades = make(map[string]float64)
	for _, e := range q.evidence {
		q.grades[e.document] = 1
		if at, found := slices.BinarySearchFunc(
			s.documents,
			e.document,
			func(d document, id string) int { return strings.Compare(d.id, id) },
		); !found {
			s.documents = slices.Insert(s.documents, at, document{id: e.document, file: e.document})
		}
	}
	s.questions = append(s.questions, q)
}
