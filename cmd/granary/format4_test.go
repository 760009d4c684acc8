//go:build unix

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fourth is the prefix of the fourth release's fixtures; see the README there.
const fourth = "../format4/"

// What the fourth release stored, exported and backed up opens with what format 4 added, and so does its
// incremental backup.
func TestFourthReleasesDataOpens_I5(t *testing.T) {
	askAll := func(i *recorder) {
		i.askThird()
		i.askFourth()
	}
	releaseFixtures{prefix: fourth, fill: fillFourth, ask: askAll, hasIncremental: true}.test(t)
}

// fillFourth adds what is new in format 4 to the content of format 3.
func fillFourth(dav string, start func() *server) *fixtureBuilder {
	m := fillThird(dav, start)

	m.run("acme", "kb", "create", "site", "--instructions", "Answer briefly.", "--greeting", "Hello!", "--research")
	page := m.tempFile("opening.html", `<h1>Office</h1><h2 id="hours">Hours</h2><p>It opens at eight.</p>`)
	m.run("acme", "doc", "add", "site", page, "--id", "opening", "--name", "opening.html", "--wait")
	m.run("acme", "key", "public", "site", "--origin", "https://www.example.com")

	m.run("acme", "kb", "create", "points", "--model", "external:plane/3")
	records := m.tempFile("points.jsonl", `{"id": "trains", "text": "Book trains.", "vector": [0.9, 0.1, 0]}
{"id": "hotels", "text": "Book hotels.", "vector": [0.1, 0.9, 0.2]}`)
	m.run("acme", "doc", "import", "points", records, "--text", "text", "--vector", "vector", "--wait")

	m.run("acme", "user", "erase", "u9", "--yes")
	m.settle()

	// The earlier lists of keys and receipts lack what was added since.
	m.list = slices.DeleteFunc(m.list, func(q question) bool { return q.Args[0] == "key" || q.Args[0] == "receipt" })
	for _, line := range []string{"key list", "receipt list"} {
		m.ask("acme", append(strings.Fields(line), "--json")...)
	}
	m.askFourth()
	return m
}

func (m *fixtureBuilder) tempFile(name, text string) string {
	path := filepath.Join(m.t.TempDir(), name)
	check(m.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// askFourth asks for what an archive holds too.
func (i *recorder) askFourth() {
	i.knowledgeBase("acme", "site")
	i.knowledgeBase("acme", "points")
	i.ask("acme", "search", "site", "opens", "--mode", "keyword", "--json")
	i.ask("acme", "search", "points", "lodging", "--vector", "[0.2, 0.8, 0.1]", "--top", "1", "--json")
}
