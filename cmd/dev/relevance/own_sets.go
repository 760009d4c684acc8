package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// readOwnSets finds the sets below a folder that are not of the suite: BEIR folders and SQuAD files.
func readOwnSets(root string, otherJSON bool) (sets []*set, err error) {
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		var s *set
		switch {
		case d.IsDir() && path != root && isSuiteFolder(d.Name()):
			return fs.SkipDir
		case exists(filepath.Join(path, "corpus.jsonl")):
			s, err = readBEIR(path)
		case !d.IsDir() && filepath.Ext(path) == ".json":
			if s, err = readSQuAD(path); otherJSON && (err != nil || s.isEmpty()) {
				return nil
			}
		default:
			return nil
		}
		if err == nil && s.isEmpty() {
			err = errEmptySet
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}

		s.name = strings.TrimSuffix(filepath.Base(path), ".json")
		sets = append(sets, s)
		if d.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return sets, err
}

// beirLine is a line of corpus.jsonl or queries.jsonl.
type beirLine struct {
	ID    string `json:"_id"`
	Title string `json:"title"`
	Text  string `json:"text"`
}

// readBEIR reads corpus.jsonl, queries.jsonl and the grades of the test split, or of all splits when none is
// called so. Queries without a grade are left out. A folder may have words.txt instead of queries.
func readBEIR(folder string) (*set, error) {
	s := &set{}
	err := readJSON(filepath.Join(folder, "corpus.jsonl"), func(l beirLine) {
		s.documents = append(s.documents, document{id: l.ID, title: l.Title, text: l.Text})
	})
	if err != nil {
		return nil, err
	}
	if words := filepath.Join(folder, "words.txt"); exists(words) {
		s.words, err = readWords(words)
		return s, err
	}

	splits := []string{filepath.Join(folder, "qrels", "test.tsv")}
	if !exists(splits[0]) {
		splits, _ = filepath.Glob(filepath.Join(folder, "qrels", "*.tsv"))
	}
	byQuery := make(map[string][]evidence)
	for _, path := range splits {
		if err := readGrades(path, byQuery); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
	}

	err = readJSON(filepath.Join(folder, "queries.jsonl"), func(l beirLine) {
		if graded := byQuery[l.ID]; graded != nil {
			s.questions = append(s.questions, question{text: l.Text, evidence: graded})
		}
	})
	return s, err
}

// readGrades reads lines of query, document and grade behind a line of headings.
func readGrades(path string, byQuery map[string][]evidence) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	for i, line := range strings.Split(strings.TrimSpace(string(data)), "\n")[1:] {
		fields := strings.Fields(line)
		if len(fields) != 3 {
			return fmt.Errorf("line %d has %d fields, not 3", i+2, len(fields))
		}
		grade, err := strconv.ParseFloat(fields[2], 64)
		if err != nil {
			return fmt.Errorf("line %d: %w", i+2, err)
		}
		if grade > 0 {
			byQuery[fields[0]] = append(byQuery[fields[0]], evidence{document: fields[1], grade: grade})
		}
	}
	return nil
}

// squadParagraph is a paragraph of a file in the format of SQuAD.
type squadParagraph struct {
	Context string
	QAs     []struct{ Question string }
}

func readSQuADParagraphs(path string) (paragraphs []squadParagraph, err error) {
	type squadFile struct {
		Data []struct{ Paragraphs []squadParagraph }
	}
	err = readJSON(path, func(f squadFile) {
		for _, article := range f.Data {
			paragraphs = append(paragraphs, article.Paragraphs...)
		}
	})
	return paragraphs, err
}

func readSQuAD(path string) (*set, error) {
	paragraphs, err := readSQuADParagraphs(path)
	return setOfParagraphs(paragraphs), err
}

// setOfParagraphs makes each paragraph a document that answers its own questions.
func setOfParagraphs(paragraphs []squadParagraph) *set {
	s := &set{}
	for i, p := range paragraphs {
		id := strconv.Itoa(i)
		s.documents = append(s.documents, document{id: id, text: p.Context})
		for _, q := range p.QAs {
			s.addQuestion(q.Question, id)
		}
	}
	return s
}
