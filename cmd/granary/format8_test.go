//go:build unix

package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/oidctest"
)

// eighth is the prefix of the eighth release's fixtures; see the README there.
const eighth = "../format8/"

// scannedText is what the OCR service reads in any picture while the fixtures are written.
const scannedText = "The millstone was dressed in April."

// What the eighth release stored, exported and backed up opens with all that format 8 added.
func TestEighthReleasesDataOpens_I5(t *testing.T) {
	release := releaseFixtures{
		prefix:         eighth,
		hasIncremental: true,
		config:         func() string { return startLLM(t) + startOCR(t) },
		check:          checkEighth,
		ask: func(i *recorder) {
			i.askThird()
			i.askFourth()
			i.askFifth()
			i.askSixth()
			i.askSeventh()
			i.askEighth()
		},
	}

	if *makeWith != "" {
		first, next := oidctest.StartFake(t, oidctest.Standard), oidctest.StartFake(t, oidctest.Standard)
		release.origins = []string{first.URL, first.APIURL, next.URL, next.APIURL}
		release.fill = func(dav string, start func() *server) *fixtureBuilder {
			return fillEighth(dav, first, next, start)
		}
	}
	release.test(t)
}

// startOCR starts the service that reads the fixtures' scan, and returns its settings.
func startOCR(t *testing.T) string {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = fmt.Fprintf(w, `{"text": %q}`, scannedText)
	}))
	t.Cleanup(service.Close)
	return fmt.Sprintf("ocr: {provider: service, url: %q}\n", service.URL)
}

// fillEighth adds what is new in format 8 to the content of format 7, whose import now leaves a table reading.
func fillEighth(dav string, firstIDP, nextIDP *oidctest.Fake, start func() *server) *fixtureBuilder {
	m := fillSeventh(dav, firstIDP, start)
	m.addFolders()
	m.addVerifiedAnswers()
	m.addRanking()
	m.addScan()
	m.run("acme", "table", "declare", "mill", "rates.xlsx", "--type", "rate=fraction")
	m.reuseAddress()
	m.replaceProvider(nextIDP)
	m.addReviews()
	m.addAttachment()

	// No question follows, because nothing at this URL could answer it.
	m.run("acme", "llm", "set", "--provider", "anthropic", "--model", "claude", "--url", dav,
		"--api-key-file", m.tempFile("key", "protects-nothing"))

	bot := m.createKey("bot", "--kb", "staff", "--act-for-members", "--all-documents")
	scim := m.createKey("provisioning", "--role", "scim")

	// The above is now in snapshots too. In the folder of a killed server, what follows is only in the journal.
	m.restart(nil)
	m.run("acme", "folder", "set-access", "staff", "upload:///board", "--deny", "user:u3")
	m.run("acme", "member", "policy", "--require-scim")
	m.settle()

	// The earlier responses lack what was added since.
	lists := []string{"role list", "member list", "group list", "key list", "receipt list"}
	m.list = slices.DeleteFunc(m.list, func(q question) bool {
		isOutdated := slices.Contains(q.Args, "declarations") || strings.HasSuffix(q.Args[1], "/GetIdentityProvider")
		return isOutdated || slices.Contains(lists, q.Args[0]+" "+q.Args[1]) || q.Args[1] == "show"
	})
	for _, line := range append(lists, "table declarations mill", "member policy", "llm get", "tenant config",
		"member show "+provisionedAddress, "member show "+reusedAddress, "member show "+heirAddress,
		"feedback list site") {
		m.ask("acme", append(strings.Fields(line), "--json")...)
	}
	m.ask("acme", "POST", "granary.v1.IdentityProviderService/GetIdentityProvider", "provider", "{}")
	m.ask("acme", "POST", "granary.v1.QualityService/GetReviewSettings", "review", "{}")
	m.ask("acme", "sql", "mill", sumOfRebates, "--json")
	m.ask(scim, "SCIM", "Groups")
	forNewcomer := bot + ".member." + base64.RawURLEncoding.EncodeToString([]byte(reusedAddress))
	m.ask(forNewcomer, "search", "staff", "memo", "--mode", "keyword", "--json")
	m.askEighth()
	return m
}

func (m *fixtureBuilder) createKey(args ...string) string {
	return strings.TrimSpace(m.run("acme", append([]string{"key", "create"}, args...)...))
}

// addToFolder adds a text to the knowledge base "staff", as a browser uploads a file of a folder.
func (s *server) addToFolder(folder, id, text string) {
	const body = `{"spec": {"knowledgeBase": "staff", "documentId": %q, "origin": "upload:///%s/%[1]s.md"}, "text": %[3]q}`

	s.mustPost("DocumentService/CreateDocument", fmt.Sprintf(body, id, folder, text))
	s.settle()
}

// addFolders adds a knowledge base with two folders, and restricts one of them.
func (m *fixtureBuilder) addFolders() {
	m.run("acme", "kb", "create", "staff")
	m.addToFolder("hr", "bonus", "The bonus is paid in May.")
	m.addToFolder("board", "agenda", "The agenda has three items.")
	m.run("acme", "folder", "set-access", "staff", "upload:///hr", "--allow", "group:hr")
}

// addVerifiedAnswers adds one answer whose source is in the restricted folder, one whose source has changed since,
// and one whose restricted source is erased.
func (m *fixtureBuilder) addVerifiedAnswers() {
	addSource := func(id, text string, flags ...string) {
		add := []string{"doc", "add", "staff", m.tempFile(id+".md", text), "--id", id, "--name", id + ".md", "--wait"}
		m.run("acme", append(add, flags...)...)
	}
	verify := func(id, question, answer, source string) {
		m.run("acme", "verified", "add", "staff", question, answer,
			"--id", id, "--source", source, "--review-by", "36500d", "--wait")
	}

	verify("payday", "When is the bonus paid?", "Around Whitsun.", "bonus")

	addSource("shifts", "The night shift starts at ten.")
	verify("nights", "When does the night shift start?", "At dusk.", "shifts")
	addSource("shifts", "The night shift starts at nine.")

	addSource("vault", "The vault is in the cellar.", "--allow", "group:hr")
	verify("safe", "Where is the vault?", "Downstairs.", "vault")
	m.run("acme", "doc", "delete", "staff", "vault")
	m.await("the source's receipt", func() bool {
		return strings.Contains(m.run("acme", "receipt", "list", "--json"), "staff/documents/vault")
	})
}

// addRanking adds products that are ranked by their sales, and grouped.
func (m *fixtureBuilder) addRanking() {
	products := m.tempFile("clothes.csv", "id,name,product,sales\n"+
		"1,Linen cap,cap,12\n2,Linen shirt,shirt,340\n3,Linen shirt,shirt,9100\n4,Linen scarf,scarf,800\n")

	m.run("acme", "kb", "create", "clothes", "--model", "none")
	m.run("acme", "doc", "import", "clothes", products, "--wait")
	m.run("acme", "kb", "update", "clothes",
		"--popularity-field", "sales", "--popularity-weight", "0.4", "--group-by", "product")
	m.run("acme", "tenant", "config", "--set", "retrieval.popularity_weight=0.3")
}

// addScan adds a picture whose text only the OCR service knows.
func (m *fixtureBuilder) addScan() {
	m.run("acme", "kb", "create", "scans", "--model", "none", "--ocr-figures=false")
	scan := m.tempFile("scan.png", string(llmtest.PNG(640)))
	m.run("acme", "doc", "add", "scans", scan, "--id", "scan", "--name", "scan.png", "--wait")
	m.finds("scans", "millstone", scannedText)
}

// askEighth asks for what an archive holds too.
func (i *recorder) askEighth() {
	for _, line := range []string{
		"folder list staff", "doc list staff --folder upload:///hr", "verified list staff",
		"kb get clothes", "search clothes linen --mode keyword --total", "kb get scans",
	} {
		i.ask("acme", append(strings.Fields(line), "--json")...)
	}
	i.ask("acme", "doc", "list", "mill", "--filter", "metadata.rebate > 20%", "--json")
}

func checkEighth(t *testing.T, s *server, release, fixture string) {
	checkMember(t, s, release, fixture)
	s.checkReaders()
	s.checkScan(fixture)

	if fixture == "archive" {
		return // an export has no journals, batches, members, conversations or inbox
	}
	s.checkTableReading()
	s.checkProvisioning()
	s.checkRedaction()
	s.checkEventsOfFormat8()
	s.checkAttachment()
	s.checkReviews(readCredentials(t, release, "database").Written)
}

// checkScan expects the stored results of OCR. They apply only on a server without an engine of its own, because another
// engine reads the picture again.
func (s *server) checkScan(fixture string) {
	_, err := exec.LookPath("tesseract")
	hasEngine := err == nil
	if hasEngine && fixture == "archive" {
		return // the import has read it again
	}

	archive := s.run("acme", "kb", "export", "scans", "--compression", "none")
	if !strings.Contains(archive, "OCR service") { // the results name their engine
		s.t.Error("an export lacks the results of OCR")
	}

	if !hasEngine {
		s.run("acme", "doc", "reprocess", "scans", "scan")
		s.settle()
	}
	s.finds("scans", "millstone", scannedText)
}

// checkReaders checks whom the rules of folders, of sources and of a reused address admit.
func (s *server) checkReaders() {
	s.addToFolder("hr", "later", "The pension starts in June.")

	for word, readers := range map[string][]string{
		"May":        {"u1"},
		"pension":    {"u1"},
		"Whitsun":    {"u1"},
		"agenda":     {"u1", formerAddress, reusedAddress},
		"Downstairs": {},
		"payslip":    {formerAddress},
		"welcome":    {reusedAddress},
	} {
		for _, user := range []string{"u1", "u3", formerAddress, reusedAddress} {
			hits := s.run("acme", "search", "staff", word, "--mode", "keyword", "--as-user", user)
			if found := strings.Contains(hits, word); found != slices.Contains(readers, user) {
				s.t.Errorf("%s finds %q: %t", user, word, found)
			}
		}
	}
}

// checkTableReading expects that the imported workbook still has its fractions and its merged price, and that a CSV
// file gets the same scale.
func (s *server) checkTableReading() {
	sum := s.run("acme", "sql", "mill", `SELECT SUM(price) FROM "sacks.xlsx"`, "--json")
	if !strings.Contains(sum, "merged") {
		s.t.Errorf("the sum of a merged price has no warning:\n%s", sum)
	}

	more := filepath.Join(s.t.TempDir(), "more.csv")
	check(s.t, os.WriteFile(more, []byte("id,name,cloth,price,rebate\ns4,Huge,jute,20,60%\n"), 0o600))
	s.run("acme", "doc", "import", "mill", more, "--batch", "sacks.xlsx", "--wait")
	if sum := s.run("acme", "sql", "mill", sumOfRebates); !strings.Contains(sum, "\n1\n") {
		s.t.Errorf("the fractions do not add up to 1:\n%s", sum)
	}
}

// checkEventsOfFormat8 expects each kind of event that format 8 added in the tenant's journals.
func (s *server) checkEventsOfFormat8() {
	missing := kindsOfEvents(s.t, 8)
	for kind := range kindsOfEvents(s.t, 7) {
		delete(missing, kind)
	}

	for line := range strings.Lines(s.run("acme", "audit", "export")) {
		var item auditchain.Item
		check(s.t, json.Unmarshal([]byte(line), &item))
		if item.Event != nil {
			delete(missing, item.Event.Type)
		}
	}
	if len(missing) > 0 {
		s.t.Errorf("the journals lack %v", missing)
	}
}

func kindsOfEvents(t testing.TB, format int) map[string]bool {
	list, err := os.ReadFile(fmt.Sprintf("../../internal/domain/kb/formats/%d.txt", format))
	check(t, err)

	kinds := make(map[string]bool)
	for line := range strings.Lines(string(list)) {
		kind, _, _ := strings.Cut(line, ":")
		kinds[kind] = true
	}
	return kinds
}
