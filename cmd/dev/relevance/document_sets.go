package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/catalogs"
	"granary.dev/granary/cmd/dev/internal/sampling"
)

// The sets in this file consist of short documents, and their evidence is a whole document.

// readAWS reads the pages of the AWS documentation that answer its questions, and other pages of the same
// guides. The whole corpus would take hours to embed.
func readAWS(folder string) (*set, error) {
	const otherPages = 110

	rows, err := readTable(filepath.Join(folder, "QA_true.csv"))
	if err != nil {
		return nil, err
	}

	s := &set{}
	guides := make(map[string]bool)
	for _, row := range rows {
		guide, name, _ := strings.Cut(strings.TrimSpace(row["Document_True"]), "/")
		page := filepath.Join(folder, "documents", guide, "doc_source", name)
		if isShortPage(page) {
			guides[filepath.Dir(page)] = true
			s.addQuestionOnFiles(question{text: row["Question"], evidence: []evidence{{document: page}}})
		}
	}

	var others []string
	for guide := range guides {
		entries, err := os.ReadDir(guide)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if page := filepath.Join(guide, entry.Name()); isShortPage(page) && !s.hasDocument(page) {
				others = append(others, page)
			}
		}
	}
	slices.Sort(others)
	for _, page := range sampling.Spread(others, otherPages) {
		s.addFile(page)
	}
	return s, nil
}

// readLargeAWS hides the pages of [readAWS] among all pages of their guides and a sample of the other guides, which
// makes about 100,000 chunks.
func readLargeAWS(folder string) (*set, error) {
	const otherPages = 11_000

	s, err := readAWS(folder)
	if err != nil {
		return nil, err
	}
	guides := make(map[string]bool)
	for _, d := range s.documents {
		guides[filepath.Dir(d.file)] = true
	}

	pages, err := filepath.Glob(filepath.Join(folder, "documents", "*", "doc_source", "*.md"))
	if err != nil {
		return nil, err
	}
	var others []string
	for _, page := range pages {
		if guides[filepath.Dir(page)] {
			s.addFile(page)
		} else if isShortPage(page) {
			others = append(others, page)
		}
	}

	for _, page := range sampling.Spread(others, otherPages) {
		s.addFile(page)
	}
	return s, nil
}

func isShortPage(path string) bool {
	const maxBytes = 30_000

	info, err := os.Stat(path)
	return err == nil && filepath.Ext(path) == ".md" && info.Size() < maxBytes
}

// covidFAQ returns the reader of COVID-QA's frequently asked questions in one language. The queries are
// paraphrases of those questions.
func covidFAQ(language, file string) reader {
	return func(folder string) (*set, error) {
		entries, err := readTable(filepath.Join(folder, "data", "faqs", file))
		if err != nil {
			return nil, err
		}
		pairs, err := readTable(filepath.Join(folder, "data", "eval_question_similarity_"+language+".csv"))
		if err != nil {
			return nil, err
		}

		s := &set{}
		for _, entry := range entries {
			if title := strings.TrimSpace(entry["question"]); entry["lang"] == language {
				s.addDocument(document{id: title, title: title, text: entry["answer"]})
			}
		}
		for _, pair := range pairs {
			if title := strings.TrimSpace(pair["question_1"]); pair["similar"] == "1" && s.hasDocument(title) {
				s.addQuestion(pair["question_2"], title)
			}
		}
		return s, nil
	}
}

// readFinanceBenchPages reads the text of FinanceBench's evidence pages, titled with company and year.
func readFinanceBenchPages(folder string) (*set, error) {
	s := &set{}
	err := readJSON(filepath.Join(folder, financeBenchQuestions), func(line financeBenchQuestion) {
		var pages []string
		for _, e := range line.Evidence {
			id := fmt.Sprint(e.Document, "#", e.Page)
			s.addDocument(document{id: id, title: strings.ReplaceAll(e.Document, "_", " "), text: e.PageText})
			if !slices.Contains(pages, id) {
				pages = append(pages, id)
			}
		}
		if len(pages) > 0 {
			s.addQuestion(line.Question, pages...)
		}
	})
	return s, err
}

// readJaQuAD reads the first paragraphs of JaQuAD's dev split, each with its first question.
func readJaQuAD(folder string) (*set, error) {
	const maxParagraphs = 260

	paragraphs, err := readSQuADParagraphs(filepath.Join(folder, "data", "dev", "jaquad_dev_0000.json"))
	paragraphs = paragraphs[:min(maxParagraphs, len(paragraphs))]
	for i, p := range paragraphs {
		paragraphs[i].QAs = p.QAs[:min(1, len(p.QAs))]
	}
	return setOfParagraphs(paragraphs), err
}

// xQuAD returns the reader of one language of XQuAD.
func xQuAD(language string) reader {
	return func(folder string) (*set, error) { return readSQuAD(filepath.Join(folder, "xquad."+language+".json")) }
}

// readCoSQA reads the web queries of CoSQA's test split, and the Python functions that answer them.
func readCoSQA(folder string) (*set, error) {
	type pair struct {
		Query string `json:"doc"`
		Code  string
	}

	s := &set{}
	err := readJSON(filepath.Join(folder, "data", "search", "cosqa-retrieval-test-500.json"), func(pairs []pair) {
		for _, p := range pairs {
			s.addDocument(document{id: p.Code, text: p.Code, extension: ".py"})
			s.addQuestion(p.Query, p.Code)
		}
	})
	return s, err
}

// readAbtBuy reads the test split of Abt-Buy, which pairs the products of two shops. The documents are the
// products of Buy, and a query is the name that Abt gives one of them.
func readAbtBuy(folder string) (*set, error) {
	data, err := os.ReadFile(filepath.Join(folder, "data", "er_magellan", "Textual", "Abt-Buy", "test.txt"))
	if err != nil {
		return nil, err
	}

	s := &set{}
	for line := range strings.Lines(string(data)) {
		fields := strings.Split(line, "\t")
		if len(fields) != 3 {
			return nil, fmt.Errorf("test.txt has a line of %d fields, not 3", len(fields))
		}
		abt, buy, label := fields[0], fields[1], strings.TrimSpace(fields[2])

		text := catalogs.DittoField(buy, "name") + "\n\n" + catalogs.DittoField(buy, "description")
		s.addDocument(document{id: buy, text: strings.TrimSpace(text)})
		if label == "1" {
			s.addQuestion(catalogs.DittoField(abt, "name"), buy)
		}
	}
	return s, nil
}
