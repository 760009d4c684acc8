package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/cmd/testkit/commandtree"
)

// The part of TestARestrictionIsAppliedOrRefusedOnEveryRoute_M7 that changes a rule which exists.

// changeRoute replaces the rule of the same documents each time its change runs.
type changeRoute struct{ setup, change sequence }

func changing(steps ...routeStep) changeRoute { return changeRoute{change: steps} }

func (r changeRoute) after(setup ...routeStep) changeRoute {
	r.setup = setup
	return r
}

var (
	openSource = sequence{addOpenSource, syncSource, ingested}
	sharedRule = sequence{
		viaRPC("AccessRuleService/SetAccessRule",
			`"knowledgeBase": "{kb}", "rule": {"id": "shared", "allow": [{"principals": ["everyone"]}]}`),
		addWithNamedRule,
	}

	// A refused change leaves its draft, and no source.
	dropDraft  = ifPossible(viaRPC("DraftService/DeleteDraft", `"name": "knowledgeBases/{kb}/drafts/d"`))
	dropSource = ifPossible(
		viaRPC("ConnectorService/DeleteConnector", `"name": "knowledgeBases/{kb}/connectors/source"`),
	)
)

func ifPossible(step routeStep) routeStep {
	return setupStep(func(t *testing.T, s *scenario) { _, _ = step.run(t, s) })
}

var changeRoutes = []changeRoute{
	// Uploads and records.
	changing(viaRPC("DocumentService/CreateDocument", specWithRule+`, `+textAsData)),
	changing(viaRPC("DocumentService/CreateDocument",
		`"spec": {"knowledgeBase": "{kb}", "documentId": "pay", "access": {rule}}, "text": "The text of {round}."`)),
	changing(viaStream("DocumentService/UploadDocument", specWithRule, textAsData)),
	changing(viaRPC("DocumentService/BatchUploadDocuments",
		`"parent": "{kb}", "uploads": [{`+specWithRule+`, `+textAsData+`}]`)),
	changing(viaRPC("DocumentService/BatchUpsertDocuments",
		`"parent": "{kb}", "records": [{"documentId": "1", "text": "The text of {round}.", "access": {rule}}]`)),
	changing(viaRPC("DocumentService/ImportRecords",
		`"parent": "{kb}", "fileName": "pay.csv", "data": "aWQsdGV4dAoxLFNvbWUgdGV4dC4K", "access": {rule}`)),
	changing(viaForm("access={rule}")),
	changing(viaCLI("doc add", "{kb} {dir}/folder/pay.md {rule}")),
	changing(viaCLI("doc add", "{kb} {dir}/folder/pay.md --on-duplicate new-version {rule}")),
	changing(viaCLI("doc add", "{kb} {dir}/pay.zip {rule}")),
	changing(viaCLI("doc add", "{kb} {site} {rule}")),
	changing(viaCLI("doc import", "{kb} {dir}/pay.csv {rule}")),
	changing(viaAccessColumn),
	changing(viaCLI("sync", "{kb} {dir}/folder --wait {rule}")),

	// Drafts.
	changing(dropDraft, createDraft, viaRPC("DraftService/AddDraftSource",
		`"parent": "knowledgeBases/{kb}/drafts/d", `+specWithRule+`, `+textAsData), commitDraft),
	changing(dropDraft, createDraft, viaCLI("draft add", "{kb} d {dir}/folder {rule}"),
		viaCLI("draft commit", "{kb} d")),

	// Documents and named rules.
	changing(viaRPC("DocumentService/UpdateDocument",
		`"document": {"name": "{doc}", "access": {rule}}, "updateMask": "access"`)).after(addOpenDocument),
	changing(viaCLI("doc set-access", "{kb} pay {rule}")).after(addOpenDocument),
	changing(nameTheLists("shared"),
		viaRPC("AccessRuleService/SetAccessRule", `"knowledgeBase": "{kb}", "rule": {rule}`)).after(sharedRule...),
	changing(viaCLI("rule set", "{kb} shared {rule}")).after(sharedRule...),

	// Folders.
	changing(restrictWholeKB).after(addOpenDocument),
	changing(viaCLI("folder set-access", "{kb} connector://source {rule}")).after(openSource...),

	// Websites and connectors.
	changing(viaRPC("ConnectorService/UpdateConnector", `"updateMask": "access",
		"connector": {"name": "knowledgeBases/{kb}/connectors/source", "access": {rule}}`)).after(openSource...),
	changing(viaRPC("SiteService/UpdateSite", `"updateMask": "access",
		"site": {"name": "knowledgeBases/{kb}/sites/source", "access": {rule}}`)).after(openSource...),
	changing(viaCLI("connector update", "{kb} source {rule}")).after(openSource...),
	changing(viaCLI("site update", "{kb} source {rule}")).after(openSource...),
	changing(viaCLI("sync", "{kb} {site} {rule}")),

	// A new source takes over the documents that one with its id has left.
	changing(dropSource, restrictedSource[0]).after(openSource...),
	changing(dropSource, viaRPC("SiteService/CreateSite",
		`"parent": "{kb}", "siteId": "source", "site": {"address": "{site}", "access": {rule}}`)).after(openSource...),
	changing(dropSource,
		viaCLI("connector create", "{kb} source --type website --url {site} {rule}")).after(openSource...),
}

const wideningWarning = "widens access"

var onlyHR = typedRule{Allow: [][]string{{"group:hr"}}}

// checkChange narrows and widens a rule, as a script and as a user who is asked.
func (env *restrictionEnv) checkChange(t *testing.T, route changeRoute) {
	s := env.newScenario(t, onlyHR)
	s.mustApply(t, route.setup)
	s.mustApply(t, sequence{ingested})

	allButIntern := typedRule{Deny: []string{"user:intern"}}
	for _, round := range []struct {
		name   string
		rule   typedRule
		answer string
		widens bool
	}{
		{"the first rule", onlyHR, "n", false},
		{"the same rule", onlyHR, "", false},
		{"a declined change", allButIntern, "n", true},
		{"a confirmed change", allButIntern, "y", true},
		{"a narrower rule", typedRule{Allow: onlyHR.Allow, Deny: allButIntern.Deny}, "n", false},
		{"a script", allButIntern, "", true},
	} {
		s.rule, s.answer, s.messages = round.rule, round.answer, ""
		s.values["{round}"] = round.name

		var err error
		for i := 0; i < len(route.change) && err == nil; i++ {
			_, err = route.change[i].run(t, s)
		}
		isDeclined := round.widens && round.answer == "n"
		if (err != nil) != isDeclined || strings.Contains(s.messages, wideningWarning) != round.widens {
			t.Fatalf("%s: error %v, with the messages: %s", round.name, err, s.messages)
		}

		s.mustApply(t, sequence{ingested})
		if isOpen := s.finds(t, excludedUser); isOpen != (round.widens && !isDeclined) || !s.finds(t, admittedUser) {
			t.Fatalf("%s: the wrong users find the document; the excluded one: %v", round.name, isOpen)
		}
	}
}

// editRoute is a command that adds and removes single principals.
type editRoute struct {
	setup           sequence
	command, target string
}

var editRoutes = []editRoute{
	{sequence{addOpenDocument}, "doc set-access", "pay"},
	{sequence{addOpenDocument}, "folder set-access", "/"},
	{sharedRule, "rule set", "shared"},
	{openSource, "connector update", "source"},
	{openSource, "site update", "source"},
}

func (env *restrictionEnv) checkEdit(t *testing.T, route editRoute) {
	s := env.newScenario(t, onlyHR)
	edit := func(flags string) routeStep { return viaCLI(route.command, "{kb} "+route.target+" "+flags) }
	s.mustApply(t, route.setup)
	s.mustApply(t, sequence{ingested, edit("{rule}")})

	// No edit may undo another that runs at the same time.
	guests := []string{"ann", "bob", "cy", "di"}
	var edits sync.WaitGroup
	for _, guest := range guests {
		own := *s
		edits.Go(func() {
			_, err := edit("--add-allow user:"+guest).run(t, &own)
			if err != nil || !strings.Contains(own.messages, wideningWarning) {
				t.Errorf("adding %s: %v %s", guest, err, own.messages)
			}
		})
	}
	edits.Wait()
	for _, guest := range guests {
		if !s.finds(t, guest) {
			t.Errorf("the edit for %s is lost", guest)
		}
	}

	s.mustApply(t, sequence{edit("--remove-allow user:ann --add-deny user:" + admittedUser)})
	if s.finds(t, "ann") || s.finds(t, admittedUser) || strings.Contains(s.messages, wideningWarning) {
		t.Errorf("the edit did not just narrow the rule: %s", s.messages)
	}

	s.mustApply(t, sequence{edit("--remove-deny user:" + strings.ToUpper(admittedUser))})
	if !s.finds(t, admittedUser) || s.finds(t, excludedUser) {
		t.Error("the edits did not keep the allow list")
	}
}

func (env *restrictionEnv) checkRaisedRole(t *testing.T) {
	s := env.newScenario(t, onlyHR)
	s.mustApply(t, sequence{viaCLI("member add", "raised@example.com --no-link")})

	for _, c := range []struct {
		command, arguments, answer string
		isRaised, keepsScope       bool
	}{
		{"member update", "--role editor", "n", false, true},
		{"member update", "--role editor", "s", true, true},
		{"member update", "--role editor", "w", true, false},
		{"member update", "--role editor", "", true, false},
		{"member update", "--role editor --keep-scopes --yes", "n", true, true},
		{"role grant", "editor --kb {kb}", "n", false, true},
		{"role grant", "editor --kb {kb}", "", true, true},
	} {
		s.answer = "n" // lowering a role asks nothing
		s.mustApply(t, sequence{viaCLI("member update", "raised@example.com --role viewer --kb {kb}")})

		s.answer, s.messages = c.answer, ""
		_, err := viaCLI(c.command, "raised@example.com "+c.arguments).run(t, s)
		if (err == nil) != c.isRaised || c.isRaised && !strings.Contains(s.messages, wideningWarning) {
			t.Errorf("%+v: error %v, with the messages: %s", c, err, s.messages)
		}

		member, _ := viaRPC("MemberService/GetMember", `"name": "raised@example.com"`).run(t, s)
		if strings.Contains(member, "editor") != c.isRaised || strings.Contains(member, "kb-") != c.keepsScope {
			t.Errorf("%+v: %s", c, member)
		}
	}
}

// runInTerminal runs a command for a user who types the scenario's answer.
func (s *scenario) runInTerminal(t *testing.T, args []string) error {
	screen, err := os.Create(filepath.Join(t.TempDir(), "screen")) // unlike a buffer, it takes concurrent writes
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()

	variables := map[string]string{"GRANARY_SERVER": "http://" + s.server.addr, "GRANARY_TOKEN": s.server.token()}
	code := commandtree.RunInTerminal(t.Context(), args, variables, s.answer+"\n", screen)

	shown, err := os.ReadFile(screen.Name())
	s.messages += string(shown)
	if code != 0 {
		return fmt.Errorf("exit code %d: %s", code, shown)
	}
	return err
}
