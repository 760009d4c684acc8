package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// readSets finds all sets below a folder, in the order of their names.
func readSets(root string) ([]*set, error) {
	var sets []*set
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		var s *set
		switch {
		case exists(filepath.Join(path, "corpus.jsonl")):
			s, err = readBEIR(path)
		case exists(filepath.Join(path, financeBenchQuestions)):
			s, err = readFinanceBench(path)
		case d.IsDir():
			return nil
		case filepath.Ext(path) == ".json" && exists(legalBenchCorpus(path)):
			s, err = readLegalBench(path)
		case filepath.Ext(path) == ".json":
			s, err = readSQuAD(path)
		default:
			return nil
		}
		if err == nil && (len(s.documents) == 0 || len(s.questions)+len(s.words) == 0) {
			err = errors.New("no documents, or no questions that they answer")
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		sets = append(sets, s)
		if d.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	if err == nil && len(sets) == 0 {
		err = fmt.Errorf("%s holds no set: neither a folder with corpus.jsonl nor a .json file", root)
	}
	return sets, err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// readBEIR reads corpus.jsonl, queries.jsonl and the grades of the test split, or
// of all splits when none is called so. Queries without a grade are left out.
// A folder may have words.txt instead of queries.
func readBEIR(folder string) (*set, error) {
	s := &set{name: filepath.Base(folder)}
	err := readLines(filepath.Join(folder, "corpus.jsonl"), func(l line) {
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
	grades := make(map[string]map[string]float64)
	for _, path := range splits {
		if err := readGrades(path, grades); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
	}
	err = readLines(filepath.Join(folder, "queries.jsonl"), func(l line) {
		if grades[l.ID] != nil {
			s.questions = append(s.questions, question{text: l.Text, grades: grades[l.ID]})
		}
	})
	return s, err
}

// line is one of corpus.jsonl or queries.jsonl.
type line struct {
	ID    string `json:"_id"`
	Title string `json:"title"`
	Text  string `json:"text"`
}

func readLines[T any](path string, each func(T)) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	in := json.NewDecoder(bufio.NewReader(f))
	for {
		var l T
		switch err := in.Decode(&l); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
		each(l)
	}
}

// readGrades reads lines of query, document and grade behind a line of headings.
func readGrades(path string, into map[string]map[string]float64) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for i, l := range strings.Split(strings.TrimSpace(string(data)), "\n") {
		if i == 0 {
			continue
		}
		f := strings.Fields(l)
		if len(f) != 3 {
			return fmt.Errorf("line %d has %d fields, not 3", i+1, len(f))
		}
		grade, err := strconv.ParseFloat(f[2], 64)
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
		if grade <= 0 {
			continue
		}
		if into[f[0]] == nil {
			into[f[0]] = make(map[string]float64)
		}
		into[f[0]][f[1]] = grade
	}
	return nil
}

// readSQuAD makes each paragraph a document that answers its own questions.
func readSQuAD(path string) (*set, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file struct {
		Data []struct {
			Paragraphs []struct {
				Context string
				QAs     []struct{ Question string }
			}
		}
	}
	if err := json.Unmarshal(data, &file); err != nil {
		return nil, err
	}
	s := &set{name: strings.TrimSuffix(filepath.Base(path), ".json")}
	for _, article := range file.Data {
		for _, p := range article.Paragraphs {
			id := strconv.Itoa(len(s.documents))
			s.documents = append(s.documents, document{id: id, text: p.Context})
			for _, q := range p.QAs {
				s.questions = append(s.questions, question{text: q.Question, grades: map[string]float64{id: 1}})
			}
		}
	}
	return s, nil
}
