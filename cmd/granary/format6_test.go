//go:build unix

package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
)

// sixth is the prefix of the sixth release's fixtures; see the README there.
const sixth = "../format6/"

// erasedMarker is in the name, the metadata and the text of a record that the sixth release has erased.
const erasedMarker = "zqerased"

// What the sixth release stored, exported and backed up opens with what format 6 added. Its member signs in with a
// second factor, and still has a conversation and a connected app.
func TestSixthReleasesDataOpens_I5(t *testing.T) {
	releaseFixtures{
		prefix:         sixth,
		hasIncremental: true,
		fill:           fillSixth,
		check:          checkMember,
		ask: func(i *recorder) {
			i.askThird()
			i.askFourth()
			i.askFifth()
			i.askSixth()
		},
		config: func() string { return startLLM(t) },
	}.test(t)
}

// startLLM starts the LLM that answers the member's question, and returns its settings.
func startLLM(t *testing.T) string {
	llm := llmtest.Start(t, savedAnswer+" [1].")
	const answers = "answers: {provider: openai, model: m, url: %q, api_key_file: %q}\n"
	return fmt.Sprintf(answers, llm.URL, llm.KeyFile)
}

// fillSixth adds what is new in format 6 to the content of format 5.
func fillSixth(dav string, start func() *server) *fixtureBuilder {
	m := fillFifth(dav, start)
	m.addCustomers()
	m.addMember()

	// A normal shutdown stores the last second's usage, and leaves snapshots.
	m.restart(nil)
	m.settle()

	// The earlier lists lack what was added since.
	lists := []string{"role", "member", "receipt"}
	m.list = slices.DeleteFunc(m.list, func(q question) bool { return slices.Contains(lists, q.Args[0]) })
	for _, noun := range lists {
		m.ask("acme", noun, "list", "--json")
	}
	m.askSixth()
	return m
}

// addCustomers imports enough records for blocks of events, and erases one of them.
func (m *fixtureBuilder) addCustomers() {
	var table strings.Builder
	table.WriteString("id,name,city,note\n")
	for n := 1; n <= 80; n++ {
		if n == 7 {
			fmt.Fprintf(&table, "c7,Ida %[1]s,%[1]sville,Asked about %[1]s twice.\n", erasedMarker)
		} else {
			fmt.Fprintf(&table, "c%[1]d,Customer %[1]d,town%[1]d,Pays by invoice.\n", n)
		}
	}

	m.run("acme", "kb", "create", "customers", "--model", "none")
	file := m.tempFile("customers.csv", table.String())
	m.run("acme", "doc", "import", "customers", file, "--id", "id", "--title", "name", "--wait")
	m.finds("customers", erasedMarker, `"`+erasedMarker+`ville"`)

	m.run("acme", "doc", "delete", "customers", "c7")
	m.await("the record's receipt", func() bool {
		return strings.Contains(m.run("acme", "receipt", "list", "--json"), "customers/documents/c7")
	})
}

// askSixth asks for what an archive holds too.
func (i *recorder) askSixth() {
	i.ask("acme", "kb", "get", "customers", "--json")
	i.ask("acme", "doc", "text", "customers", "c8")
	i.ask("acme", "search", "customers", "invoice", "--filter", `metadata.city = "town80"`, "--json")
}
