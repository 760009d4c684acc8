//go:build unix

package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/testkit/oidctest"
)

// seventh is the prefix of the seventh release's fixtures; see the README there.
const seventh = "../format7/"

const sumOfRebates = `SELECT SUM(rebate) FROM "sacks.xlsx"`

// What the seventh release stored, exported and backed up opens with what format 7 added: SCIM, identities, table
// declarations, replicas and redacted events.
func TestSeventhReleasesDataOpens_I5(t *testing.T) {
	release := releaseFixtures{
		prefix:         seventh,
		hasIncremental: true,
		config:         func() string { return startLLM(t) },
		check:          checkSeventh,
		ask: func(i *recorder) {
			i.askThird()
			i.askFourth()
			i.askFifth()
			i.askSixth()
			i.askSeventh()
		},
	}

	if *makeWith != "" {
		makeWorkbook(t)
		idp := oidctest.StartFake(t, oidctest.Standard)
		release.origins = []string{idp.URL, idp.APIURL}
		release.fill = func(dav string, start func() *server) *fixtureBuilder { return fillSeventh(dav, idp, start) }
	}
	release.test(t)
}

// fillSeventh adds what is new in format 7 to the content of format 6, whose erasure this release redacts.
func fillSeventh(dav string, idp *oidctest.Fake, start func() *server) *fixtureBuilder {
	m := fillSixth(dav, start)
	m.addTables()
	m.provision(idp)

	// The above is now in snapshots too. In the folder of a killed server, what follows is only in the journal.
	m.restart(nil)
	m.run("acme", "table", "declare", "mill", "later.csv", "--no-header")
	m.run("acme", "member", "deactivate", leaverAddress)
	m.settle()

	// The earlier lists lack what was added since.
	lists := []string{"role", "member", "group"}
	m.list = slices.DeleteFunc(m.list, func(q question) bool {
		return slices.Contains(lists, q.Args[0]) && q.Args[1] == "list"
	})
	for _, noun := range lists {
		m.ask("acme", noun, "list", "--json")
	}
	m.ask("acme", "member", "show", provisionedAddress, "--json")
	m.ask("acme", "POST", "granary.v1.IdentityProviderService/GetIdentityProvider", "provider", "{}")
	m.askSeventh()
	return m
}

func workbookPath() string { return filepath.Join(fixtures, seventh, "sacks.xlsx") }

// makeWorkbook writes a price list with percentages, in which a name and a price are merged over two rows.
func makeWorkbook(t *testing.T) {
	const sheet, percentFormat = "Sheet1", 9

	book := excelize.NewFile()
	percent, err := book.NewStyle(&excelize.Style{NumFmt: percentFormat})
	check(t, err,
		book.SetSheetRow(sheet, "A1", &[]any{"id", "name", "cloth", "price", "rebate"}),
		book.SetSheetRow(sheet, "A2", &[]any{"s1", "Small", "jute", 4, 0.1}),
		book.SetSheetRow(sheet, "A3", &[]any{"s2", nil, "linen", nil, 0.25}),
		book.SetSheetRow(sheet, "A4", &[]any{"s3", "Large", "jute", 11, 0.05}),
		book.SetCellStyle(sheet, "E2", "E4", percent),
		book.MergeCell(sheet, "B2", "B3"),
		book.MergeCell(sheet, "D2", "D3"),
		book.SaveAs(workbookPath()),
		book.Close(),
	)
}

// addTables adds a knowledge base with a replica, an imported workbook, and a file whose table is declared.
func (m *fixtureBuilder) addTables() {
	m.run("acme", "kb", "create", "mill", "--model", "none")
	m.run("acme", "kb", "update", "mill", "--replicas", "1")
	m.run("acme", "doc", "import", "mill", workbookPath(), "--wait")

	harvest := m.tempFile("harvest.csv", "Farm,Zip,Tons\nEast,20095,231\nWest,10115,409\nValley,,640\n")
	m.run("acme", "doc", "add", "mill", harvest, "--name", "harvest.csv", "--id", "harvest", "--wait")
	m.run("acme", "table", "declare", "mill", "harvest.csv", "--total", "Valley", "--type", "Zip=text")
}

// askSeventh asks for what an archive holds too.
func (i *recorder) askSeventh() {
	i.ask("acme", "kb", "get", "mill", "--json")
	i.ask("acme", "table", "declarations", "mill", "--json")
	i.ask("acme", "sql", "mill", `SELECT SUM(Tons), typeof(Zip) FROM "harvest.csv"`, "--json")
	i.ask("acme", "doc", "get", "mill", "s1", "--json")
	i.ask("acme", "doc", "list", "mill", "--filter", "metadata.rebate > 20", "--json")
}

func checkSeventh(t *testing.T, s *server, release, fixture string) {
	checkMember(t, s, release, fixture)
	if fixture == "archive" {
		return // an export has no journals, batches or links to the provider
	}
	s.checkProvisioning()
	s.checkRedaction()

	// The release read 10% as 10. Queries and the filters of keys rely on that, so another import keeps the scale.
	s.run("acme", "doc", "import", "mill", workbookPath(), "--wait")
	if sum := s.run("acme", "sql", "mill", sumOfRebates); !strings.Contains(sum, "\n40\n") {
		t.Errorf("the percentages no longer add up to 40:\n%s", sum)
	}

	if fixture == "database" { // a cluster can still be rolled back
		s.run(asOperator, "cluster", "upgrade", "--finish")
		s.await("the end of the upgrade", func() bool {
			_, _, code := s.try("acme", nil, "doc", "list", "mill", "--reader", "outdated")
			return code == 0
		})
	}
	checkOutdated(t, s)
}

// checkRedaction expects that the journal has lost the fields of the erased record, and kept those of the next one.
func (s *server) checkRedaction() {
	var events strings.Builder
	for line := range strings.Lines(s.run("acme", "audit", "export")) {
		var item auditchain.Item
		check(s.t, json.Unmarshal([]byte(line), &item))
		if item.Event != nil {
			events.Write(item.Event.Data)
		}
	}

	if strings.Contains(events.String(), erasedMarker) {
		s.t.Error("the journal has the erased record")
	}
	if !strings.Contains(events.String(), `"town8"`) {
		s.t.Error("the journal lacks a record that was not erased")
	}
}

// checkOutdated reprocesses a CSV file that the release has read (K10).
func checkOutdated(t *testing.T, s *server) {
	const sum = `SELECT SUM(Tons) FROM "harvest.csv"`
	before := s.run("acme", "sql", "mill", sum)

	cost, _, code := s.try("acme", nil, "doc", "reprocess", "mill", "--outdated")
	if code != 2 || cost != "outdated   1 document\n" {
		t.Errorf("without --yes, the exit code is %d, and the cost:\n%s", code, cost)
	}
	if doc := s.run("acme", "doc", "get", "mill", "harvest"); !strings.Contains(doc, "outdated") {
		t.Errorf("the file is not outdated:\n%s", doc)
	}

	s.run("acme", "doc", "reprocess", "mill", "--outdated", "--yes", "--wait")
	if after := s.run("acme", "sql", "mill", sum); after != before {
		t.Errorf("the sum of the declared table was\n%s\nand is\n%s", before, after)
	}
}
