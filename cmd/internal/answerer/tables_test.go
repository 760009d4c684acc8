package answerer_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	salesCSV      = "region,revenue\nNorth,\"$1,200.50\"\nSouth,$300\nNorth,$99.50\nTotal,\"$1,600\"\n"
	revenueByArea = `SELECT region, SUM(revenue) AS revenue FROM "sales.csv" GROUP BY 1`
	openTickets   = `SELECT COUNT(*) AS open FROM tickets WHERE status = 'open'`
)

// importTickets adds records to the batch "tickets". Every third is open, and only the boss may see the first.
func (w *testEnv) importTickets(n int) {
	req := &v1.BatchUpsertDocumentsRequest{Parent: "k", Batch: "tickets"}
	for i := range n {
		r := &v1.Record{
			DocumentId: fmt.Sprint("t", i),
			Text:       fmt.Sprint("The printer in room ", i, " jams."),
			Metadata: map[string]string{
				"status": []string{"open", "closed", "closed"}[i%3],
				"team":   fmt.Sprint("t", i%2),
			},
		}
		if i == 0 {
			r.Access = &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:boss"}}}}
		}
		req.Records = append(req.Records, r)
	}

	w.check(w.Documents.BatchUpsertDocuments(w.t.Context(), req))
	for _, r := range req.GetRecords() {
		w.Settle(w.t, "knowledgeBases/k/documents/"+r.GetDocumentId())
	}
}

// writeSQL makes the LLM reply to each request for a query with the next text, and repeat the last.
func (w *testEnv) writeSQL(replies ...string) {
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		if !strings.Contains(q.Prompt(), "You write one SQL query") {
			llmtest.Whole(out, "It is so [1].")
			return
		}

		llmtest.Whole(out, replies[0])
		if len(replies) > 1 {
			replies = replies[1:]
		}
	})
}

func wantFirstHit(t *testing.T, got exchange, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if len(got.hits) == 0 || !strings.Contains(got.hits[0].GetText(), part) {
			t.Errorf("the first source lacks %q:\n%s%s", part, got.all, got.reason)
		}
	}
}

func TestAnswersCiteACalculationOrSayThatRowsAreMissing_L8(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.add("sales.csv", salesCSV)
	w.importTickets(30)
	ask := func(question string) exchange { return w.ask(w.Clients, &v1.AskRequest{Question: question}) }

	w.writeSQL("```sql\n" + revenueByArea + "\n```")
	got := ask("What is the total revenue by region?")
	wantFirstHit(
		t,
		got,
		"Query: "+revenueByArea,
		`"sales.csv" (3 rows)`,
		"Result (2 rows)",
		"North | 1300\nSouth | 300",
	)
	if got.end.GetPartial() || got.statements[0].GetCitations()[0].GetHit() != 1 {
		t.Errorf("an exact answer:\n%s", got.all)
	}

	w.writeSQL("SELECT COUNT(*) FROM tickets WHERE state = 'open'", openTickets)
	got = ask("How many tickets are open?")
	wantFirstHit(t, got, `"tickets" (30 rows)`, "open\n10\n")
	if !strings.Contains(got.prompts, "no such column: state") {
		t.Errorf("the LLM was not told its mistake:\n%s", got.prompts)
	}

	for _, reply := range []string{"UNKNOWN", "I cannot.", "SELECT nothing"} {
		w.writeSQL(reply)
		got = ask("Wie viele Tickets sind offen?")
		wantFirstHit(t, got, "has 30 rows", "'closed' (20), 'open' (10)")
		if !got.end.GetPartial() || !strings.Contains(got.end.GetMessage(), "Only some rows") {
			t.Errorf("after %q: %v", reply, got.end)
		}
	}

	w.add("costs.csv", "item,cost\nRent,70\nPower,20\nTotal,95\n")
	w.writeSQL(`SELECT SUM(cost) FROM "costs.csv"`)
	if got = ask("What are the total costs?"); !strings.Contains(got.end.GetMessage(), "is 90 instead of 185") {
		t.Errorf("the answer does not repeat the warning: %v", got.end)
	}

	w.writeSQL("NONE")
	if got = ask("How much time does a printer that jams need?"); got.end.GetPartial() ||
		got.hits[0].GetDocument() == "" {
		t.Errorf("a question that needs no query:\n%s", got.all)
	}
	if got = ask("Which printer jams?"); len(got.requests) != 1 {
		t.Errorf("a plain question took %d requests", len(got.requests))
	}

	w.script(
		"It is so [1].",
		[2]string{"calculate", `{}`},
		[2]string{"calculate", fmt.Sprintf(`{"sql": %q}`, openTickets)},
	)
	got = w.ask(w.Clients, &v1.AskRequest{Question: "How many tickets are open?", Research: new(true)})
	if !strings.Contains(got.all, "Calculate: SELECT") || !strings.Contains(got.all, "Calculation over tickets") {
		t.Errorf("research:\n%s", got.all)
	}
}

func TestCalculationsCountOnlyWhatTheCallerMaySee_L8(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.importTickets(12) // t0, t3, t6 and t9 are open
	w.writeSQL(openTickets)

	const evenTeam = `metadata.team = "t0"`
	user := &v1.EndUser{User: "u"}
	token := w.scoped(&v1.TokenScope{User: "u", Filter: evenTeam})
	question := "How many tickets are open?"

	wantFirstHit(t, w.ask(w.Clients, &v1.AskRequest{Question: question}), "(12 rows)", "open\n4\n")
	wantFirstHit(t, w.ask(w.Clients, &v1.AskRequest{Question: question, AsUser: user}), "(11 rows)", "open\n3\n")
	wantFirstHit(t, w.ask(w.Clients, &v1.AskRequest{Question: question, Filter: evenTeam}), "(6 rows)", "open\n2\n")
	wantFirstHit(t, w.ask(token, &v1.AskRequest{Question: question}), "(5 rows)", "open\n1\n")

	query := &v1.QueryTablesRequest{KnowledgeBase: "k", Sql: openTickets}
	if _, err := token.Search.QueryTables(t.Context(), query); err == nil ||
		inprocess.ProblemOf(err).Reason != apierror.ReasonResearchNotAllowed {
		t.Errorf("a token without research: %v", err)
	}

	query.AsUser = user
	got, err := w.Search.QueryTables(t.Context(), query)
	if w.check(got, err); got.GetRows()[0].GetCells()[0] != "3" {
		t.Errorf("as a user: %v", got)
	}
}

func TestCalculationsFollowVersionsAndErasure_L8(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.add("sales.csv", "region,revenue\nEast,1\nWest,2\n")
	w.add("sales.csv", salesCSV)
	w.importTickets(3)

	// The search finds nothing, so only the calculation ties the answer to the records.
	w.writeSQL(openTickets)
	stream, err := w.Answers.Ask(t.Context(), &v1.AskRequest{
		KnowledgeBase: "k",
		Question:      "Count tickets",
		Store:         true,
		Retrieval:     &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	})
	w.check(stream, err)
	defer stream.Close()
	stored := &v1.GetAnswerRequest{}
	for m, err := stream.Receive(); err == nil; m, err = stream.Receive() {
		stored.AnswerId += m.GetAnswerId()
	}
	w.check(w.Answers.GetAnswer(t.Context(), stored))

	w.check(w.Documents.DeleteDocument(t.Context(), &v1.DeleteDocumentRequest{Name: "knowledgeBases/k/documents/t1"}))
	if _, err := w.Answers.GetAnswer(t.Context(), stored); err == nil ||
		inprocess.ProblemOf(err).Reason != apierror.ReasonAnswerNotFound {
		t.Errorf("the answer outlives a record that it counted: %v", err)
	}

	got, err := w.Search.QueryTables(t.Context(), &v1.QueryTablesRequest{
		KnowledgeBase: "k",
		Sql:           `SELECT (SELECT COUNT(*) FROM tickets), SUM(revenue) FROM "sales.csv"`,
	})
	if w.check(got, err); strings.Join(got.GetRows()[0].GetCells(), " ") != "2 1600" {
		t.Errorf("after the changes: %v", got)
	}
}

func TestTheWriterAndTheReaderLearnThatRowsAreMissing_L8(t *testing.T) {
	const note = "A search finds only some rows"
	w := start(t, node.AnswersConfig{})
	ask := func(question string) exchange { return w.ask(w.Clients, &v1.AskRequest{Question: question}) }
	w.writeSQL("NONE")

	w.add("plan.md", "The bridge project is late. The tunnel project is done.")
	if got := ask("Which project is late?"); strings.Contains(got.prompts, note) {
		t.Errorf("a plain question about a text:\n%s", got.prompts)
	}
	if got := ask("How many projects does the plan have?"); !strings.Contains(got.prompts, note) {
		t.Errorf("a count of what a text lists:\n%s", got.prompts)
	}

	costs := "day,item,cost\n"
	for i := range 60 {
		costs += fmt.Sprintf("2026-%02d-%02d,taxi,%d\n", 1+i/20, 1+i%20, 100+i)
	}
	w.add("costs.csv", costs)
	if got := ask("What did we spend on the taxi?"); !strings.Contains(got.prompts, note) {
		t.Errorf("a sum without a telling word:\n%s", got.prompts)
	}

	w.writeSQL(`SELECT cost FROM "costs.csv" WHERE day = '2026-01-05'`)
	wantFirstHit(t, ask("What did the taxi cost on January 5, 2026?"), "cost\n104\n")

	w.writeSQL(`SELECT * FROM "costs.csv"`)
	if got := ask(
		"List all taxi costs",
	); !got.end.GetPartial() ||
		!strings.Contains(got.end.GetMessage(), "first rows") {
		t.Errorf("a result of 60 rows: %v", got.end)
	}
}

func TestAnswersOverManyRecordsAreStoredUntilOneIsWithdrawn_L8(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.importTickets(104)
	user := &v1.EndUser{User: "u"}

	store := func(sql string) *v1.GetAnswerRequest {
		t.Helper()
		w.writeSQL(sql)
		stream, err := w.Answers.Ask(t.Context(), &v1.AskRequest{
			KnowledgeBase: "k",
			Question:      "Count tickets",
			Store:         true,
			AsUser:        user,
			Retrieval:     &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
		})
		w.check(stream, err)
		defer stream.Close()

		stored := &v1.GetAnswerRequest{AsUser: user}
		for m, err := stream.Receive(); err == nil; m, err = stream.Receive() {
			stored.AnswerId += m.GetAnswerId()
		}
		w.check(w.Answers.GetAnswer(t.Context(), stored))
		return stored
	}
	wantGone := func(stored *v1.GetAnswerRequest, after string) {
		t.Helper()
		if _, err := w.Answers.GetAnswer(t.Context(), stored); err == nil ||
			inprocess.ProblemOf(err).Reason != apierror.ReasonAnswerNotFound {
			t.Errorf("after %s: %v", after, err)
		}
	}
	upsert := func(r *v1.Record) {
		t.Helper()
		req := &v1.BatchUpsertDocumentsRequest{Parent: "k", Batch: "tickets", Records: []*v1.Record{r}}
		w.check(w.Documents.BatchUpsertDocuments(t.Context(), req))
		w.Settle(t, "knowledgeBases/k/documents/"+r.GetDocumentId())
	}

	stored := store(openTickets)
	upsert(&v1.Record{DocumentId: "new", Text: "The door sticks."})
	w.check(w.Answers.GetAnswer(t.Context(), stored))
	upsert(&v1.Record{DocumentId: "t103", Text: "The lamp flickers."})
	w.check(w.Answers.GetAnswer(t.Context(), stored)) // a new version withdraws nothing

	stored = store("UNKNOWN") // cites the summary of tables
	onlyBoss := &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:boss"}}}}
	w.check(w.Documents.UpdateDocument(t.Context(), &v1.UpdateDocumentRequest{
		Document:   &v1.Document{Name: "knowledgeBases/k/documents/t101", Access: onlyBoss},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
	}))
	wantGone(stored, "a stricter rule")

	stored = store(openTickets)
	if texts, err := w.Store().ListEntries(t.Context(), "dev", answertext.EntryKey("")); len(texts) == 0 {
		t.Fatalf("the store has no answer: %v", err)
	}
	w.check(w.Documents.DeleteDocument(t.Context(), &v1.DeleteDocumentRequest{Name: "knowledgeBases/k/documents/t102"}))
	wantGone(stored, "a deletion")

	nodetest.Await(t, "the erasure of the answers", func() bool {
		texts, err := w.Store().ListEntries(t.Context(), "dev", answertext.EntryKey(""))
		return err == nil && len(texts) == 0
	})
}
