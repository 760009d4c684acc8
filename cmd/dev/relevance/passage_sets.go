package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The sets in this file consist of long documents, and their evidence is a page or a passage.

// financeBenchQuestion is a line of FinanceBench's questions.
type financeBenchQuestion struct {
	Question string
	Evidence []struct {
		Document string `json:"doc_name"`
		Page     int    `json:"evidence_page_num"` // from 0
		PageText string `json:"evidence_text_full_page"`
	}
}

const financeBenchQuestions = "data/financebench_open_source.jsonl"

// readFinanceBench reads the annual and quarterly reports that FinanceBench's questions are about.
func readFinanceBench(folder string) (*set, error) {
	s := &set{}
	err := readJSON(filepath.Join(folder, financeBenchQuestions), func(line financeBenchQuestion) {
		q := question{text: line.Question}
		for _, e := range line.Evidence {
			report := filepath.Join(folder, "pdfs", e.Document+".pdf")
			q.evidence = append(q.evidence, evidence{document: report, page: e.Page + 1})
		}
		s.addQuestionOnFiles(q)
	})
	return s, err
}

// mmLongBenchQuestion is an entry of samples.json. Its lists are strings in Python's notation.
type mmLongBenchQuestion struct {
	Document string `json:"doc_id"`
	Type     string `json:"doc_type"`
	Question string
	Pages    string `json:"evidence_pages"`
	Sources  string `json:"evidence_sources"`
}

// isAboutText reports whether text or a table answers the question. Financial reports have their own set,
// and the questions on papers and slide decks seldom say which one they mean.
func (q mmLongBenchQuestion) isAboutText() bool {
	if slices.Contains([]string{"Financial report", "Academic paper", "Tutorial/Workshop"}, q.Type) {
		return false
	}
	return strings.Contains(q.Sources, "Pure-text") || strings.Contains(q.Sources, "Table")
}

// readMMLongBench reads the manuals, brochures, surveys and official files of MMLongBench-Doc.
func readMMLongBench(folder string) (*set, error) {
	return readMMLongBenchQuestions(folder, mmLongBenchQuestion.isAboutText)
}

// readMMLongBenchQuestions reads the wanted questions of MMLongBench-Doc, and their documents.
func readMMLongBenchQuestions(folder string, wanted func(mmLongBenchQuestion) bool) (*set, error) {
	var all []mmLongBenchQuestion
	err := readJSON(filepath.Join(folder, "data", "samples.json"), func(list []mmLongBenchQuestion) { all = list })
	if err != nil {
		return nil, err
	}

	s := &set{}
	for _, entry := range all {
		if !wanted(entry) {
			continue
		}
		var pages []int
		if err := json.Unmarshal([]byte(entry.Pages), &pages); err != nil {
			return nil, fmt.Errorf("evidence pages %q: %w", entry.Pages, err)
		}

		q := question{text: entry.Question}
		file := filepath.Join(folder, "data", "documents", entry.Document)
		for _, page := range pages {
			q.evidence = append(q.evidence, evidence{document: file, page: max(1, page)}) // some call the cover page 0
		}
		s.addQuestionOnFiles(q)
	}
	return s, nil
}

// legalBench returns the reader of one benchmark of LegalBench-RAG.
func legalBench(benchmark string) reader {
	type benchmarkFile struct {
		Tests []struct {
			Query    string
			Snippets []struct {
				File   string `json:"file_path"`
				Answer string
			}
		}
	}

	return func(folder string) (*set, error) {
		s := &set{}
		err := readJSON(filepath.Join(folder, "benchmarks", benchmark+".json"), func(f benchmarkFile) {
			for _, test := range f.Tests {
				q := question{text: test.Query}
				for _, snippet := range test.Snippets {
					file := filepath.Join(folder, "corpus", snippet.File)
					q.evidence = append(q.evidence, evidence{document: file, passage: snippet.Answer})
				}
				s.addQuestionOnFiles(q)
			}
		})
		return s, err
	}
}

// meeting is a line of QMSum.
type meeting struct {
	Turns   []struct{ Speaker, Content string } `json:"meeting_transcripts"`
	Queries []struct {
		Query string
		Spans [][2]string `json:"relevant_text_span"` // the numbers of the first and the last turn
	} `json:"specific_query_list"`
}

// qmSum returns the reader of the meeting transcripts of one domain of QMSum.
func qmSum(domain string, splits ...string) reader {
	return func(folder string) (*set, error) {
		var meetings []meeting
		for _, split := range splits {
			path := filepath.Join(folder, "data", domain, "jsonl", split+".jsonl")
			if err := readJSON(path, func(m meeting) { meetings = append(meetings, m) }); err != nil {
				return nil, err
			}
		}

		s := &set{}
		for _, m := range meetings {
			if err := s.addMeeting(m); err != nil {
				return nil, err
			}
		}
		return s, nil
	}
}

func (s *set) addMeeting(m meeting) error {
	var turns []string
	for _, turn := range m.Turns {
		turns = append(turns, turn.Speaker+": "+turn.Content)
	}
	id := strconv.Itoa(len(s.documents))
	s.addDocument(document{id: id, text: strings.Join(turns, "\n\n"), extension: ".txt"})

	for _, query := range m.Queries {
		q := question{text: query.Query}
		for _, span := range query.Spans {
			first, firstErr := strconv.Atoi(span[0])
			last, lastErr := strconv.Atoi(span[1])
			if errors.Join(firstErr, lastErr) != nil || first < 0 || last < first || last >= len(turns) {
				return fmt.Errorf("meeting %s has no turns %s to %s", id, span[0], span[1])
			}
			q.evidence = append(q.evidence, evidence{document: id, passage: strings.Join(turns[first:last+1], "\n\n")})
		}
		if len(q.evidence) > 0 {
			s.questions = append(s.questions, q)
		}
	}
	return nil
}
