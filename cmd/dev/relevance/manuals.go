package main

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The E-Manuals data set asks about the user manuals of a television and of a phone. Each manual is one long
// document, and the evidence of a question is one of its sections.

type manualSection struct {
	Title     string
	Text      []string
	Hierarchy string `json:"section_hierarchy"` // the ids of its ancestors and its own, joined by ">"; may be empty
}

type manual struct {
	set
	sections map[string][]string // the texts of the sections with a title, in lower case
}

const manualID = "manual"

// readManual reads the sections of a manual into one Markdown document.
func readManual(path string) (*manual, error) {
	var sections map[string]manualSection
	if err := readJSON(path, func(all map[string]manualSection) { sections = all }); err != nil {
		return nil, err
	}

	m := &manual{sections: make(map[string][]string)}
	var whole strings.Builder
	for i := range len(sections) {
		s := sections[fmt.Sprint("section_", i)]
		text := strings.TrimSpace(strings.TrimPrefix(strings.Join(s.Text, " "), s.Title))
		level := strings.Count(s.Hierarchy, ">") + 1
		fmt.Fprintf(&whole, "%s %s\n\n%s\n\n", strings.Repeat("#", level), s.Title, text)

		title := strings.ToLower(s.Title)
		m.sections[title] = append(m.sections[title], text)
	}
	m.addDocument(document{id: manualID, text: whole.String()})
	return m, nil
}

// ask adds a question on the section at a path of titles, unless that title is unknown or ambiguous.
func (m *manual) ask(text, path string) {
	title := path[strings.LastIndex(path, ">")+1:]
	sections := m.sections[strings.ToLower(strings.TrimSpace(title))]

	isKnown := slices.ContainsFunc(m.questions, func(q question) bool { return q.text == text })
	if len(sections) == 1 && sections[0] != "" && !isKnown {
		m.questions = append(m.questions, question{text, []evidence{{document: manualID, passage: sections[0]}}})
	}
}

// readPhoneManual reads the published sample of the questions on the phone.
func readPhoneManual(folder string) (*set, error) {
	m, err := readManual(filepath.Join(folder, "data", "s10_manual_corpus.json"))
	if err != nil {
		return nil, err
	}

	rows, err := readTable(filepath.Join(folder, "data", "s10_50_questions.csv"))
	for _, row := range rows {
		m.ask(row["question"], row["section_path"])
	}
	return &m.set, err
}

// televisionQuestion matches the path of a section and its question. The files are not valid JSON.
var televisionQuestion = regexp.MustCompile(`"Section Hierarchy": *"(.*)",\s*"Link".*\s*"Question": *"(.*)"`)

// readTelevisionManual reads the questions on the television, which come in a ZIP archive.
func readTelevisionManual(folder string) (*set, error) {
	m, err := readManual(filepath.Join(folder, "data", "smart_tv_remote_manual_corpus.json"))
	if err != nil {
		return nil, err
	}

	archive, err := zip.OpenReader(filepath.Join(folder, "data", "smart_remote_QA.zip"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = archive.Close() }()

	names, _ := fs.Glob(archive, "*/*.json") // the pattern is valid
	for _, name := range names {
		data, err := fs.ReadFile(archive, name)
		if err != nil {
			return nil, err
		}
		for _, match := range televisionQuestion.FindAllStringSubmatch(string(data), -1) {
			m.ask(match[2], match[1])
		}
	}
	return &m.set, nil
}
