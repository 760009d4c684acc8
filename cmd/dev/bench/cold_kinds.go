package main

import (
	"fmt"
	"strings"
)

// The kinds of first search. All are hybrid.
const (
	plainSearch      = "plain"
	typoSearch       = "typo"
	filterSearch     = "filter"
	restrictedSearch = "restricted"
)

const (
	// Each document is on one shelf, and the filter selects one.
	shelves = 10

	// The restricted reader is in every readerEvery-th team.
	coldReader  = "reader"
	readerEvery = 5

	// longWord is the length from which a word is misspelled. The server corrects words of five letters or more, but a
	// short word with a typo is often another word.
	longWord = 7
)

// coldSearch says who sends which searches.
type coldSearch struct {
	title   string
	queries []string // one for each run
	filter  string
	reader  string // the subject of a viewer, or empty for the admin
}

func (c coldCorpus) search(name string) coldSearch {
	kind := coldSearch{queries: c.queries}
	switch name {
	case typoSearch:
		kind.title = "with a typo"
		kind.queries = c.typos
	case filterSearch:
		kind.title = fmt.Sprintf("with a filter for %d %% of the documents", 100/shelves)
		kind.filter = `metadata.shelf = "s0"`
	case restrictedSearch:
		kind.title = fmt.Sprintf("of a reader who sees %d %% of the documents", 100/readerEvery)
		kind.reader = coldReader
	}
	return kind
}

// shelfMetadata spreads the documents of a shelf over the whole index, so that a filter can skip no part of it.
func shelfMetadata(document int) map[string]string {
	return map[string]string{"shelf": fmt.Sprint("s", document%shelves)}
}

// readerTeams returns the members of each team.
func readerTeams() [][]string {
	members := make([][]string, teams)
	for team := 0; team < teams; team += readerEvery {
		members[team] = []string{"user:" + coldReader}
	}
	return members
}

// misspelledExcerpts returns n queries with one typo each, or fewer if the texts have too few long words.
func misspelledExcerpts(texts []string, n int) (queries []string) {
	const candidatesPerQuery = 20

	for _, query := range excerpts(texts, candidatesPerQuery*n) {
		if misspelled, ok := misspell(query); ok && len(queries) < n {
			queries = append(queries, misspelled)
		}
	}
	return queries
}

// misspell swaps the two middle letters of the first long word in which they differ. It skips words with capitals or
// digits, which may be identifiers that the server does not correct.
func misspell(query string) (misspelled string, ok bool) {
	words := strings.Fields(query)
	for i, word := range words {
		isPlain := !strings.ContainsFunc(word, func(r rune) bool { return r < 'a' || r > 'z' })
		middle := len(word) / 2
		if !isPlain || len(word) < longWord || word[middle-1] == word[middle] {
			continue
		}

		letters := []byte(word)
		letters[middle-1], letters[middle] = letters[middle], letters[middle-1]
		words[i] = string(letters)
		return strings.Join(words, " "), true
	}
	return "", false
}
